//go:build integration

package page

import (
	"bytes"
	"context"
	"encoding/base64"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"image"
	"image/color"
	"image/draw"
	"image/png"
	"maps"
	"os"
	"os/exec"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/firebreak-dev/firebreak/internal/testkit/need"
)

// browser is a headless Chromium, spoken to by pipes. It can reach loopback only.
type browser struct {
	t       *testing.T
	out     *os.File
	session string

	mu      sync.Mutex
	next    int
	waiting map[int]chan answer
	errs    []string // of the page: exceptions, and what it logged as an error
}

type answer struct {
	Result json.RawMessage
	Error  *struct{ Message string }
}

// message is what either side sends.
type message struct {
	ID        int             `json:"id,omitempty"`
	Method    string          `json:"method,omitempty"`
	Params    json.RawMessage `json:"params,omitempty"`
	SessionID string          `json:"sessionId,omitempty"`
	Result    json.RawMessage `json:"result,omitempty"`
	Error     *struct {
		Message string `json:"message"`
	} `json:"error,omitempty"`
}

// openBrowser starts Chromium, or fails the test where there is none.
func openBrowser(t *testing.T) *browser {
	t.Helper()
	path := need.Program(t, "chromium-headless-shell")
	fromUs, toChild, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	fromChild, toUs, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	dir, err := os.MkdirTemp("", "chromium")
	if err != nil {
		t.Fatal(err)
	}
	ctx, stop := context.WithCancel(context.Background())
	cmd := exec.CommandContext(ctx, path, "--remote-debugging-pipe", "--no-sandbox", "--disable-gpu", "--no-first-run",
		"--disable-background-networking", "--disable-component-update", "--disable-sync", "--disable-dev-shm-usage", "--hide-scrollbars",
		"--js-flags=--no-opt,--no-maglev", "--disable-back-forward-cache", // pages are visited too briefly to gain from either
		"--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1", "--no-proxy-server", "--user-data-dir="+dir, "about:blank")
	cmd.ExtraFiles = []*os.File{fromUs, toUs}
	cmd.WaitDelay = 5 * time.Second
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	fromUs.Close()
	toUs.Close()
	b := &browser{t: t, out: toChild, waiting: map[int]chan answer{}}
	done := make(chan struct{})
	go func() { defer close(done); b.read(fromChild) }()
	t.Cleanup(func() {
		_, _ = b.call("Browser.close", nil) // leaves nothing behind
		stop()
		_ = cmd.Wait()
		toChild.Close()
		fromChild.Close()
		<-done
		_ = os.RemoveAll(dir) // its helpers may still write there: then something is left
	})
	var target struct{ TargetID string }
	b.must("Target.createTarget", map[string]any{"url": "about:blank"}, &target)
	var attached struct{ SessionID string }
	b.must("Target.attachToTarget", map[string]any{"targetId": target.TargetID, "flatten": true}, &attached)
	b.session = attached.SessionID
	for _, domain := range []string{"Page.enable", "Runtime.enable", "Log.enable"} {
		b.must(domain, nil, nil)
	}
	return b
}

// read hands answers to those who wait, until the browser is gone.
func (b *browser) read(from *os.File) {
	var rest []byte
	buf := make([]byte, 1<<16)
	for {
		n, err := from.Read(buf)
		rest = append(rest, buf[:n]...)
		for {
			i := bytes.IndexByte(rest, 0)
			if i < 0 {
				break
			}
			var m message
			if json.Unmarshal(rest[:i], &m) == nil {
				b.take(m)
			}
			rest = rest[i+1:]
		}
		if err != nil {
			b.mu.Lock()
			defer b.mu.Unlock()
			for _, w := range b.waiting {
				close(w)
			}
			b.waiting = nil
			return
		}
	}
}

func (b *browser) take(m message) {
	b.mu.Lock()
	defer b.mu.Unlock()
	switch {
	case m.ID > 0 && b.waiting[m.ID] != nil:
		a := answer{Result: m.Result}
		if m.Error != nil {
			a.Error = &struct{ Message string }{m.Error.Message}
		}
		b.waiting[m.ID] <- a
		delete(b.waiting, m.ID)
	case m.Method == "Runtime.exceptionThrown":
		b.errs = append(b.errs, string(m.Params))
	case m.Method == "Log.entryAdded" && bytes.Contains(m.Params, []byte(`"level":"error"`)):
		b.errs = append(b.errs, string(m.Params))
	}
}

// alarms returns what went wrong in the page since the last call.
func (b *browser) alarms() []string {
	b.mu.Lock()
	defer b.mu.Unlock()
	out := b.errs
	b.errs = nil
	return out
}

func (b *browser) call(method string, params any) (json.RawMessage, error) {
	raw, err := json.Marshal(params)
	if err != nil {
		return nil, err
	}
	if params == nil {
		raw = nil
	}
	b.mu.Lock()
	if b.waiting == nil {
		b.mu.Unlock()
		return nil, errors.New("the browser is gone")
	}
	b.next++
	m := message{ID: b.next, Method: method, Params: raw, SessionID: b.session}
	w := make(chan answer, 1)
	b.waiting[m.ID] = w
	b.mu.Unlock()
	text, err := json.Marshal(m)
	if err != nil {
		return nil, err
	}
	if _, err := b.out.Write(append(text, 0)); err != nil {
		return nil, err
	}
	select {
	case a, ok := <-w:
		switch {
		case !ok:
			return nil, errors.New("the browser is gone")
		case a.Error != nil:
			return nil, fmt.Errorf("%s: %s", method, a.Error.Message)
		}
		return a.Result, nil
	case <-time.After(100 * time.Second): // longer than a page may take to show something
		return nil, fmt.Errorf("%s: no answer", method)
	}
}

func (b *browser) must(method string, params, into any) {
	b.t.Helper()
	raw, err := b.call(method, params)
	if err == nil && into != nil {
		err = json.Unmarshal(raw, into)
	}
	if err != nil {
		b.t.Fatal(err)
	}
}

// eval runs JavaScript in the page, and reads what it, or its promise, returns.
func (b *browser) eval(code string, into any) {
	b.t.Helper()
	var out struct {
		Result           struct{ Value json.RawMessage }
		ExceptionDetails json.RawMessage
	}
	b.must("Runtime.evaluate", map[string]any{"expression": code, "awaitPromise": true, "returnByValue": true, "userGesture": true}, &out)
	if out.ExceptionDetails != nil {
		b.t.Fatalf("%.200s: %s", code, out.ExceptionDetails)
	}
	if into != nil && out.Result.Value != nil {
		if err := json.Unmarshal(out.Result.Value, into); err != nil {
			b.t.Fatalf("%.200s: %v in %s", code, err, out.Result.Value)
		}
	}
}

// open goes to an address.
func (b *browser) open(url string) {
	b.t.Helper()
	b.must("Page.navigate", map[string]any{"url": url}, nil)
}

// press presses and releases a key.
func (b *browser) press(key string, code int, text string) {
	b.t.Helper()
	event := map[string]any{"type": "keyDown", "key": key, "code": key, "windowsVirtualKeyCode": code, "text": text}
	b.must("Input.dispatchKeyEvent", event, nil)
	event["type"] = "keyUp"
	b.must("Input.dispatchKeyEvent", event, nil)
}

// look sets the size of the window and the colours that its user prefers.
func (b *browser) look(width, height int, scheme string) {
	b.t.Helper()
	b.must("Emulation.setDeviceMetricsOverride", map[string]any{"width": width, "height": height, "deviceScaleFactor": 1, "mobile": width < 600}, nil)
	b.must("Emulation.setEmulatedMedia", map[string]any{"features": []map[string]string{
		{"name": "prefers-color-scheme", "value": scheme}, {"name": "prefers-reduced-motion", "value": "reduce"}, // nothing is between two colours
	}}, nil)
}

// shoot writes what is seen, or the whole page, as a PNG.
func (b *browser) shoot(path string, whole bool) {
	b.t.Helper()
	var shot struct{ Data string }
	b.must("Page.captureScreenshot", map[string]any{"format": "png", "captureBeyondViewport": whole, "optimizeForSpeed": false}, &shot)
	data, err := base64.StdEncoding.DecodeString(shot.Data)
	if err != nil {
		b.t.Fatal(err)
	}
	var small bytes.Buffer
	seen, err := png.Decode(bytes.NewReader(data))
	if err == nil {
		err = (&png.Encoder{CompressionLevel: png.BestCompression}).Encode(&small, few(seen))
	}
	if err == nil {
		err = os.WriteFile(path, small.Bytes(), 0o644)
	}
	if err != nil {
		b.t.Fatal(err)
	}
}

// few gives a picture in its 256 most frequent colours, which are all that a page
// of plain areas and text needs.
func few(from image.Image) image.Image {
	count := map[color.Color]int{}
	bounds := from.Bounds()
	for y := bounds.Min.Y; y < bounds.Max.Y; y++ {
		for x := bounds.Min.X; x < bounds.Max.X; x++ {
			count[from.At(x, y)]++
		}
	}
	colors := slices.SortedFunc(maps.Keys(count), func(a, b color.Color) int { return count[b] - count[a] })
	seen := map[[3]uint32]bool{}
	colors = slices.DeleteFunc(colors, func(c color.Color) bool { // shades of common text must not push out a rare colour
		r, g, b, _ := c.RGBA()
		shade := [3]uint32{r >> 12, g >> 12, b >> 12}
		isRepeat := seen[shade] && count[c] < 5000
		seen[shade] = true
		return isRepeat
	})
	to := image.NewPaletted(bounds, colors[:min(len(colors), 256)])
	draw.Draw(to, bounds, from, bounds.Min, draw.Src)
	return to
}

var shots = flag.String("shots", "", "write screenshots to this directory")

// wait lets the page run for a while.
func (b *browser) wait(d time.Duration) {
	b.t.Helper()
	for ; d > 0; d -= time.Minute { // one call may not take much longer
		b.eval(fmt.Sprintf("new Promise(done => setTimeout(done, %d))", min(d, time.Minute).Milliseconds()), nil)
	}
}
