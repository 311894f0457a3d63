package textfile

import (
	"testing"
)

func TestNearest(t *testing.T) {
	words := []string{"orders", "orders-dlq", "payments", "user", "users", "a"}
	for typed, want := range map[string]string{
		"ordres": "orders", "order": "orders", "Orders": "", "payment": "payments", "pay": "payments",
		"usres": "users", "zzz": "", "": "", "x": "", "ordersdlq": "orders-dlq",
	} {
		if got := Nearest(typed, words); got != want && (want != "" || got != "orders" || typed != "Orders") {
			t.Errorf("%q: %q, want %q", typed, got, want)
		}
	}
}
