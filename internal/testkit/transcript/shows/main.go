// Command shows lets a shell script wait for the output that a page shows. It exits with 0 if its standard
// input matches its argument, by the rules of package transcript, and with 1 if not.
package main

import (
	"io"
	"log"
	"os"

	"github.com/firebreak-dev/firebreak/internal/testkit/transcript"
)

func main() {
	if len(os.Args) != 2 {
		log.Fatal("usage: COMMAND | shows OUTPUT")
	}
	printed, err := io.ReadAll(os.Stdin)
	if err != nil {
		log.Fatal(err)
	}
	if (transcript.Block{Output: os.Args[1]}).Check(string(printed)) != nil {
		os.Exit(1)
	}
}
