package fleet

// UncheckedEnds is the number of machines that every list may end.
const UncheckedEnds = 10

// IsBulkRemoval reports whether `ends` of `of` machines are more than usually end at the same time.
func IsBulkRemoval(ends, of int) bool { return ends > UncheckedEnds && 2*ends > of }
