package config

import (
	"fmt"
	"strings"
	"testing"
)

func TestProxyNetworks(t *testing.T) {
	const listeners = "listeners=A://h:1,B://h:2,CONTROLLER://h:3" + controllerMap + "\n"
	b, err := Load(Sources{File: listeners, Env: []string{"KAFKA_LISTENER_NAME_B_OTTLA_PROXY_PROTOCOL_NETWORKS=10.0.0.7, 10.1.2.3/16,fd00::/8"}})
	if err != nil {
		t.Fatal(err)
	}
	if got := fmt.Sprint(b.ProxyNetworks("A"), b.ProxyNetworks("B"), b.Unused(), b.Warnings); got != "[] [10.0.0.7/32 10.1.0.0/16 fd00::/8] [] []" {
		t.Errorf("got %s", got)
	}
	for line, want := range map[string]string{
		ProxyNetworksKey("B") + "=10.0.0.0/33":       "Invalid value 10.0.0.0/33 for configuration " + proxyNetworks + ": Each entry must be an IP address or a CIDR block",
		ProxyNetworksKey("B") + "=10.0.0.7,balancer": "Invalid value balancer",
		ProxyNetworksKey("CONTROLLER") + "=10.0.0.7": "A controller listener does not accept",
		proxyNetworks + "=10.0.0.7":                  "needs the name of the listener",
	} {
		if _, err := Load(Sources{File: listeners + line}); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %s", line, err, want)
		}
	}
}
