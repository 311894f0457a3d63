package config

import "testing"

func TestKeepsMore(t *testing.T) {
	for c, want := range map[[3]string]bool{
		{"retention.ms", "-1", "1000"}: true, {"retention.ms", "2000", "1000"}: true, {"retention.bytes", "-1", "9"}: true,
		{"retention.ms", "1000", "1000"}: false, {"retention.ms", "500", "1000"}: false, {"retention.bytes", "9", "-1"}: false,
		{"cleanup.policy", "compact", "delete"}: true, {"cleanup.policy", "", "delete"}: true, {"cleanup.policy", "delete", "compact,delete"}: true,
		{"cleanup.policy", "delete", "delete"}: false, {"cleanup.policy", "delete,compact", "compact, delete"}: false,
	} {
		if got := KeepsMore(c[0], c[1], c[2]); got != want {
			t.Errorf("%s=%s beside %s: got %v", c[0], c[1], c[2], got)
		}
	}
}

func TestDeletesRecords(t *testing.T) {
	for c, want := range map[[3]string]bool{
		{"retention.ms", "10", "9"}: true, {"retention.ms", "9", "10"}: false, {"retention.bytes", "-1", "9"}: true, {"retention.ms", "9", "-1"}: false,
		{"cleanup.policy", "compact", "delete"}: true, {"cleanup.policy", "compact,delete", "delete"}: false,
		{"remote.storage.enable", "TRUE", "false"}: true, {"segment.ms", "10", "9"}: false,
	} {
		if DeletesRecords(c[0], c[1], c[2]) != want {
			t.Errorf("%q: want %v", c, want)
		}
	}
}
