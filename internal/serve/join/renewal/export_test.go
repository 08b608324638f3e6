package renewal

var Replace = replace
