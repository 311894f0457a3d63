package httpserver

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"strings"

	"ottla/internal/health"
)

// Check is one readiness condition.
type Check struct {
	Name string
	// Err is the reason for failure, or nil if the check passed.
	Err error
}

func live(w http.ResponseWriter, _ *http.Request) { fmt.Fprintln(w, "ok") }

func ready(w http.ResponseWriter, checks []Check, verbose bool) {
	why := reasons(checks)
	if why != "" {
		w.WriteHeader(http.StatusServiceUnavailable)
	}
	if verbose {
		for _, c := range checks {
			state := "ok"
			if c.Err != nil {
				state = "not ready: " + c.Err.Error()
			}
			fmt.Fprintf(w, "%s: %s\n", c.Name, state)
		}
	}
	if why != "" {
		fmt.Fprintln(w, "not ready: "+why)
		return
	}
	fmt.Fprintln(w, "ok")
}

func safe(w http.ResponseWriter, r health.Report) {
	if err := r.Err(); err != nil {
		w.WriteHeader(http.StatusServiceUnavailable)
		fmt.Fprintln(w, "not safe to stop:", err)
	} else {
		fmt.Fprintln(w, "ok")
	}
	for _, f := range r.Warnings {
		fmt.Fprintln(w, "warning:", f)
	}
}

// readiness serves /readyz. Only the answer of guarded names topics.
func readiness(o Options, guarded http.Handler) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		switch query := r.URL.Query(); {
		case !query.Has("safe"):
			checks := o.Ready()
			if query.Has("synced") && Failed(checks) == nil {
				checks = append(checks, Check{"replicas are in sync", o.Synced()})
			}
			ready(w, checks, query.Has("verbose"))
		case query.Has("verbose"):
			guarded.ServeHTTP(w, r)
		default:
			safe(w, o.MayStop(r.Context()).WithoutTopics())
		}
	}
}

// Failed returns the failed checks as one error, or nil.
func Failed(checks []Check) error {
	if why := reasons(checks); why != "" {
		return errors.New(why)
	}
	return nil
}

func readyJSON(w http.ResponseWriter, checks []Check) {
	w.Header().Set("Content-Type", "application/json")
	answer := struct {
		Status string `json:"status"`
		Reason string `json:"reason,omitempty"`
	}{"ready", reasons(checks)}
	if answer.Reason != "" {
		answer.Status = "booting"
		w.WriteHeader(http.StatusServiceUnavailable)
	}
	_ = json.NewEncoder(w).Encode(answer) // fails only if the client disconnected
}

// reasons describes the failed checks. It is empty if all passed.
func reasons(checks []Check) string {
	var why []string
	for _, c := range checks {
		if c.Err != nil {
			why = append(why, c.Err.Error())
		}
	}
	return strings.Join(why, "; ")
}
