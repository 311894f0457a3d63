package cli

import (
	"time"

	"ottla/internal/cli"
)

const progressInterval = 2 * time.Second

// showProgress prints a line to standard error now and then, until stop returns.
func showProgress(app *cli.App, line func() string) (stop func()) {
	stopping := make(chan struct{})
	go func() {
		for {
			select {
			case <-stopping:
				return
			case <-time.After(progressInterval):
				app.Notef("  %s", line())
			}
		}
	}()
	return func() { stopping <- struct{}{} }
}
