package trouble

// alarmRows are the causes that a process finds in its own work.
var alarmRows = []Row{}
