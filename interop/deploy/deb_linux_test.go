package deploy

import (
	"fmt"
	"os"
	"regexp"
	"runtime"
	"strings"
	"testing"

	"ottla/interop/target"
)

// installAndServe installs the package $1 over a copy of the system that only its mount
// namespace sees, and runs the service as its unit says.
const installAndServe = `ip link set lo up
mount -t tmpfs none /run
for dir in etc usr; do
	mkdir /run/$dir /run/$dir-work
	mount -t overlay none -o lowerdir=/$dir,upperdir=/run/$dir,workdir=/run/$dir-work /$dir
done
cp "$1" /run/ottla.deb
mount -t tmpfs none /var/log
mount -t tmpfs none /var/lib
mkdir /var/lib/dpkg
rm -rf /etc/ottla
dpkg --force-depends --install /run/ottla.deb # the empty database does not know passwd
unit() { sed -n "s/^$1=//p" /usr/lib/systemd/system/ottla.service; }
cd $(unit WorkingDirectory)
exec setpriv --reuid $(unit User) --regid $(unit Group) --clear-groups $(unit ExecStart)`

func TestTourFromThePackage(t *testing.T) {
	begin(t)
	target.Program(t, "kcat")
	deb := os.Getenv(releaseVariable) + "/ottla_" + version + "-1_" + runtime.GOARCH + ".deb"
	service := spawn(t, "unshare", "--mount", "--net", "sh", "-ec", installAndServe, "sh", deb)
	awaitLog(t, service, "  bootstrap  ")

	_, tour, _ := strings.Cut(read("../../README.md"), "\n## A tour")
	tour, _, _ = strings.Cut(tour, "\n## ")
	var output string
	for _, m := range regexp.MustCompile(`(?m)^\$ (.*)`).FindAllStringSubmatch(tour, -1) {
		if line := strings.ReplaceAll(m[1], "./ottla", "ottla"); !strings.HasPrefix(line, "go ") && !strings.HasPrefix(line, "kafka-") {
			output += run(t, "nsenter", "--mount", "--net", "--target", fmt.Sprint(service.PID()), "--setuid", "65534", "--setgid", "65534",
				"env", "-i", "-C", "/run", "HOME=/run", "PATH=/usr/bin:/bin", "bash", "-eo", "pipefail", "-c", line)
		}
	}
	contains(t, output, "alice=first order", "all or nothing", "second order")
	check(t, service.Stop())
}
