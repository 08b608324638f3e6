package load

import "io"

// countingReader counts the bytes that were read from a file.
type countingReader struct {
	r    *io.SectionReader
	read int64
}

func (c *countingReader) Read(p []byte) (int, error) {
	n, err := c.r.Read(p)
	c.read += int64(n)
	return n, err
}

func (c *countingReader) Seek(offset int64, whence int) (int64, error) {
	at, err := c.r.Seek(offset, whence)
	c.read = at
	return at, err
}

// Part implements [Source].
func (c *countingReader) Part() float64 {
	if c.r.Size() == 0 {
		return 1
	}
	return min(float64(c.read)/float64(c.r.Size()), 1)
}
