package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"time"

	"github.com/spf13/cobra"

	"ottla/internal/cli"
	"ottla/internal/client"
	"ottla/internal/console"
	"ottla/internal/httpserver"
	"ottla/internal/logging"
	"ottla/internal/monitoring"
	"ottla/internal/node"
	nodeconsole "ottla/internal/node/console"
	"ottla/internal/sso"
)

// consoleFlags are the flags of console.
type consoleFlags struct {
	console.Options
	listen   string
	hosts    []string
	insecure bool
}

func consoleCommand(app *cli.App) *cobra.Command {
	f := &consoleFlags{Options: console.Options{Internal: nodeconsole.Internal}}
	cmd := &cobra.Command{
		Use:   "console",
		Short: "Serve the console for any Kafka cluster",
		Long: `Serve the console for any Kafka cluster. Everybody who reaches it has the rights of this
command, unless the settings ottla.sso.* make people log in (docs/single-sign-on.md). A node of
Ottla serves its own console on ottla.http.listener.`,
		Args:    cli.UsageArgs(cobra.NoArgs),
		Example: "  ottla console -b kafka.example:9092 --read-only",
	}
	link := app.ConsoleFlags(cmd)
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		began := time.Now()
		log := slog.New(logging.New(slog.NewTextHandler(app.Err, nil), func() time.Duration { return time.Since(began) }))
		settings, err := link.SSO()
		if settings != nil {
			err = f.connectPeople(cmd.Context(), link, &sso.Options{Settings: settings, Try: link.TryToken, Log: log})
		} else if err == nil {
			err = f.connectOwn(cmd.Context(), link)
		}
		if err != nil {
			return err
		}
		return f.serve(cmd.Context(), app, log)
	}
	flags := cmd.Flags()
	flags.StringVar(&f.listen, "listen", "127.0.0.1:8080", "`host:port` of the console")
	flags.BoolVar(&f.insecure, "insecure", false, "allow an address that other machines can reach")
	flags.StringSliceVar(&f.hosts, "hosts", nil, "host `names` that browsers may use, besides localhost and IP addresses")
	flags.BoolVar(&f.ReadOnly, "read-only", false, "refuse all changes")
	flags.StringSliceVar(&f.Masked, "mask", nil, "hide the values of fields and headers with these `names`")
	return cmd
}

func (f *consoleFlags) connectOwn(ctx context.Context, link cli.ConsoleLink) error {
	if node.Exposed(f.listen) && !f.insecure {
		return cli.Usagef("other machines can reach %s without a login: listen on 127.0.0.1, or give --insecure", f.listen)
	}
	cluster, err := link.Own(ctx)
	f.Connect = func(console.User) client.Cluster { return cluster }
	return err
}

func (f *consoleFlags) connectPeople(ctx context.Context, link cli.ConsoleLink, o *sso.Options) error {
	if node.Exposed(f.listen) && !f.insecure {
		return cli.Usagef("other machines can reach %s without TLS: listen on 127.0.0.1, or give --insecure behind a proxy that has TLS", f.listen)
	}
	clusterOf, err := link.OfPeople(ctx, o.Settings)
	f.Connect = func(u console.User) client.Cluster { return clusterOf(u.Token) }
	f.SSO, f.hosts = o, append(f.hosts, o.Settings.Origin.Hostname())
	return err
}

// serve returns when ctx is done.
func (f *consoleFlags) serve(ctx context.Context, app *cli.App, log *slog.Logger) error {
	l, err := net.Listen("tcp", f.listen)
	if err != nil {
		return err
	}
	metrics, err := monitoring.MetricsHandler(func() *monitoring.Node { return nil }, log)
	if err != nil {
		return errors.Join(err, l.Close())
	}
	url, profiles := "http://"+l.Addr().String()+console.Path, monitoring.ProfilesHandler()
	if f.SSO != nil { // profiles have no login
		url, profiles = f.SSO.Settings.BaseURL()+console.Path, http.NotFoundHandler()
	}
	server := httpserver.Serve(l, httpserver.Options{
		Ready: func() []httpserver.Check { return nil }, Hosts: f.hosts, Metrics: metrics, Profiles: profiles, Log: log, Now: time.Now,
	})
	server.Mount(console.Path, console.New(f.Options), func() {})
	server.Mount("/{$}", console.Home(), func() {})
	server.Mount(console.BarePath, console.Home(), func() {})
	if err = app.Print(map[string]string{"console": url}, func(w io.Writer) { fmt.Fprintln(w, url) }); err == nil {
		<-ctx.Done()
	}
	server.Unmount()
	closing, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	return errors.Join(err, server.Close(closing))
}
