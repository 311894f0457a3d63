package deploy

import (
	"fmt"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"testing"

	"ottla/interop/target"
)

const image = "ottla:" + version

// podmanConfig needs no systemd, and no higher limits than the test has.
const podmanConfig = `[containers]
cgroups = "no-conmon"
log_driver = "k8s-file"
default_ulimits = ["nofile=4096:4096", "nproc=4096:4096"]
[engine]
runtime = "runc"
cgroup_manager = "cgroupfs"
events_logger = "file"
[network]
network_backend = "netavark"
network_config_dir = "/run/networks"
`

var loadImage = sync.OnceValue(func() error {
	for variable, content := range map[string]string{
		"CONTAINERS_CONF":         podmanConfig,
		"CONTAINERS_STORAGE_CONF": fmt.Sprintf("[storage]\ndriver = 'overlay'\nrunroot = '/run/storage'\ngraphroot = '%s/storage'\n", os.Getenv(releaseVariable)),
	} {
		if err := os.WriteFile("/run/"+variable, []byte(content), 0o644); err != nil {
			return err
		}
		os.Setenv(variable, "/run/"+variable)
	}
	_, err := try("podman", "load", "-i", ottla()+".oci.tar")
	return err
})

func needImage(t *testing.T) {
	begin(t)
	target.Program(t, "podman")
	check(t, loadImage())
}

var containers, addresses atomic.Int32

// newAddress returns an address in podman's default network.
func newAddress() string { return fmt.Sprint("10.88.1.", addresses.Add(1)) }

type container struct {
	*target.Broker
	t    *testing.T
	name string
}

// podmanRun keeps a container below the control group of the test, and so within its limits.
func podmanRun(args ...string) []string {
	return append([]string{"podman", "run", "--rm", "--pull=never", "--cgroups=no-conmon", "--cgroup-parent=."}, args...)
}

// startContainer runs the image with options of podman run.
func startContainer(t *testing.T, options []string, args ...string) *container {
	c := &container{t: t, name: fmt.Sprint("c", containers.Add(1))}
	c.Broker = spawn(t, slices.Concat(podmanRun("--name", c.name), options, []string{image}, args)...)
	t.Cleanup(c.remove)
	return c
}

func (c *container) remove() { try("podman", "rm", "--force", "--time=0", c.name) }

func (c *container) ready() *container {
	c.t.Helper()
	awaitLog(c.t, c.Broker, "Transitioning from RECOVERY to RUNNING")
	return c
}

func (c *container) shell(script string) string {
	c.t.Helper()
	return run(c.t, "podman", "exec", c.name, "sh", "-ec", script)
}
