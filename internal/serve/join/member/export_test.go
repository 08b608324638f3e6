package member

var Replace = replace
