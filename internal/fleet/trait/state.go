package trait

// stateKeys are the JSON keys of the traits that say how a machine is doing, and not what it is.
var stateKeys = []string{
	`"result"`, `"output"`, `"unready"`, drainedKey, terminatingKey, asleepKey, unconfirmedKey, `"restored"`, `"boot_over"`,
}

// WithStateOf returns metadata with the state that other has: the results of its check, and whether it is
// drained, terminating, asleep or unconfirmed. Metadata that cannot have traits stays as it is.
func WithStateOf(metadata, other string) string {
	if !hasAny(metadata, stateKeys) && !hasAny(other, stateKeys) {
		return metadata
	}
	from := Of(other)
	edited, err := Edit(metadata, func(t *Traits) {
		t.Result = from.Result
		t.Output = from.Output
		t.Unready = from.Unready
		t.Drained = from.Drained
		t.Terminating = from.Terminating
		t.Asleep = from.Asleep
		t.Unconfirmed = from.Unconfirmed
		t.Restored = from.Restored
		t.BootOver = from.BootOver
		if from.PortClosed { // removing it would change the digests of rows
			t.SetPortClosed(true)
		}
	})
	if err != nil {
		return metadata
	}
	return edited
}
