//go:build integration

// Package systemd tests the script fresh-ports against the kernel of a network namespace, and stand-ins
// for docker and systemctl. The tests of e2e/install/hosts run it against the real ones.
package systemd

import (
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/testkit/need"
)

// worker sets up a worker in new namespaces. Its function start does what the drop-in does around a start
// of Docker, and prints the range that Docker sees.
const worker = `
for dir in /etc /run /var/lib; do mount -t tmpfs tmpfs $dir; done
mkdir /etc/firebreak /run/bin
touch /etc/firebreak/worker.toml /run/ports /run/calls
echo 0123456789abcdef0123456789abcdef >/etc/machine-id
kernel=/proc/sys/net/ipv4/ip_local_port_range
cat >/run/bin/docker <<END
#!/bin/sh
case \$3 in
ps) cat /run/ports ;;
import) cat >/dev/null ;;
run) echo "run with \$(tr '\t' ' ' <$kernel)" >>/run/calls ;;
esac
END
printf '#!/bin/sh\n[ $1 != start ] || echo "$*" >>/run/calls\n' >/run/bin/systemctl
chmod +x /run/bin/*
PATH=/run/bin:$PATH
now() { tr '\t' ' ' <$kernel; }
start() { ./fresh-ports narrow; now; ./fresh-ports show; ./fresh-ports restore; }
`

// play runs a script on a new worker, and returns the lines that it prints.
func play(t *testing.T, script string) []string {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), need.Program(t, "unshare"), "--mount", "--net", "sh", "-ec", worker+script)
	var log strings.Builder
	cmd.Stderr = &log
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("%v\n%s%s", err, out, &log)
	}
	return strings.Split(strings.TrimSpace(string(out)), "\n")
}

type part struct{ first, last int }

func (p part) overlaps(o part) bool { return p.first <= o.last && o.first <= p.last }

func partsOf(t *testing.T, lines []string) (parts []part) {
	t.Helper()
	for _, line := range lines {
		from, to, _ := strings.Cut(line, " ")
		first, _ := strconv.Atoi(from)
		last, err := strconv.Atoi(to)
		if err != nil {
			t.Fatalf("%q is no range", line)
		}
		parts = append(parts, part{first, last})
	}
	return parts
}

func expect(t *testing.T, script string, want ...string) {
	t.Helper()
	if got := play(t, script); !slices.Equal(got, want) {
		t.Errorf("%s\n got %q\nwant %q", script, got, want)
	}
}

// atZero saves the position after which the part is next.
const atZero = `echo "$(cat /etc/machine-id) 0" >/var/lib/firebreak-ports; `

const (
	whole = "32768 60999"
	next  = "44288 47423"
)

func TestEachStartGetsOtherPorts(t *testing.T) {
	parts := partsOf(t, play(t, "for _ in $(seq 21); do start; done"))
	for i, p := range parts {
		if p.first < 32768+3136 || p.last > 60999 || p.last-p.first+1 != 3136 {
			t.Errorf("start %d gets %v", i, p)
		}
		for j, earlier := range parts[:i] {
			if i-j < 5 && p.overlaps(earlier) {
				t.Errorf("start %d gets %v, and start %d had %v", i, p, j, earlier)
			}
			if max(p.first-earlier.first, earlier.first-p.first) < 700 {
				t.Errorf("start %d begins at %d, and start %d began at %d", i, p.first, j, earlier.first)
			}
		}
	}
}

func TestThePartsStayInTheOperatorsRange(t *testing.T) {
	for set, want := range map[string]part{"1024 65535": {32768, 60999}, "10000 30000": {10000, 30000}, "49152 65535": {49152, 60999}} {
		lines := play(t, "echo "+set+" >$kernel; for _ in $(seq 8); do start; done; now")
		for _, p := range partsOf(t, lines[:8]) {
			if p.first < want.first || p.last > want.last || p.last-p.first < 1000 || p.last-p.first > 4000 {
				t.Errorf("of the range %s, Docker gets %v", set, p)
			}
		}
		if lines[8] != set {
			t.Errorf("the range %s has become %s", set, lines[8])
		}
	}
}

func TestTheRangeComesBack(t *testing.T) {
	expect(t, atZero+"./fresh-ports narrow; now; ./fresh-ports range; ./fresh-ports restore; now", next, whole, whole)
	expect(t, "./fresh-ports narrow; ./fresh-ports narrow; ./fresh-ports restore; ./fresh-ports restore; now", whole)
	expect(t, "./fresh-ports narrow; echo 20000 50000 >$kernel; ./fresh-ports restore; now", "20000 50000")
}

func TestAPowerCutDuringAStartUsesUpItsPart(t *testing.T) {
	parts := partsOf(t, play(t, "./fresh-ports narrow; now; rm /run/firebreak-ports; echo "+whole+" >$kernel; start"))
	if parts[0].overlaps(parts[1]) {
		t.Errorf("the parts are %v", parts)
	}
}

func TestDockerWithoutAPublishedPortIsMadeToReadItsPart(t *testing.T) {
	expect(t, atZero+"echo 80/tcp >/run/ports; start; cat /run/calls", next, "run with "+next)
	expect(t, atZero+"echo '0.0.0.0:8080->80/tcp' >/run/ports; start; cat /run/calls", next)
}

func TestTheFirstPartAvoidsThePortsOfTheDockerThatRan(t *testing.T) {
	const ports = `echo '0.0.0.0:36000->80/tcp, [::]:41000->80/tcp' >/run/ports; echo '0.0.0.0:46000-46001->80-81/tcp' >>/run/ports; `
	for _, p := range partsOf(t, play(t, ports+"for _ in $(seq 10); do rm -f /var/lib/*; ./fresh-ports begin; start; done")) {
		if p.first <= 46000+3136 {
			t.Errorf("the first part is %v", p)
		}
	}
	expect(t, atZero+"./fresh-ports begin; start", next) // a restart of the worker daemon changes nothing
}

func TestANewHostAndACopyDrawTheirPart(t *testing.T) {
	for _, file := range []string{"", "another-host 0", "0123456789abcdef0123456789abcdef x"} {
		lines := play(t, "for _ in $(seq 6); do echo '"+file+"' >/var/lib/firebreak-ports; start; done")
		if slices.Contains(lines, whole) || len(slices.Compact(lines)) == 1 {
			t.Errorf("with the file %q, the parts are %q", file, lines)
		}
	}
}

func TestAFullDiskKeepsPortsFresh(t *testing.T) {
	const fill = "mount -o remount,size=64k /var/lib; ./fresh-ports begin; ! cat /dev/zero >/var/lib/filler; "
	parts := partsOf(t, play(t, fill+"start; start; ! grep boot /run/calls"))
	if parts[0].overlaps(parts[1]) {
		t.Errorf("the parts are %v", parts)
	}
}

func TestDockerWaitsForTheProxiesUnlessItsAddressesAreFresh(t *testing.T) {
	const calls = "; echo :80- >/run/ports; start; cat /run/calls"
	const waits = "start firebreak-boot"
	expect(t, atZero+`printf '[docker]\nnetwork = ""\n# network = "a"\n' >/etc/firebreak/worker.toml`+calls, next)
	expect(t, atZero+`printf '[docker]\nnetwork = "apps"\n' >/etc/firebreak/worker.toml`+calls, next, waits)
	expect(t, "echo 40000 45000 >$kernel"+calls, "40000 45000", waits)
	expect(t, atZero+"mount -o remount,ro /var/lib"+calls, next, waits)
	expect(t, "mount -o bind,ro /proc/sys /proc/sys"+calls, whole, waits)
}

func TestAHostThatWasNeverAWorkerIsLeftAlone(t *testing.T) {
	expect(t, "rm /etc/firebreak/worker.toml; start; ./fresh-ports begin; cat /run/calls; ls /var/lib", whole)
}

func TestAHostThatHasLeftStillGetsFreshPorts(t *testing.T) {
	expect(t, atZero+"rm /etc/firebreak/worker.toml; start", next)
}

func TestTheWorkerDaemonLearnsThePartOfThisBoot(t *testing.T) {
	const show = "; cat /run/firebreak-ports.part"
	expect(t, "./fresh-ports begin"+show, "0 65535")
	expect(t, atZero+"start; ./fresh-ports begin"+show, next, next)
	expect(t, atZero+"./fresh-ports begin; stat -c '%s %Y' /run/firebreak-ports.part", "0 1") // no port, and older than any container
}
