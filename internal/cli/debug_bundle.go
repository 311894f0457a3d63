package cli

import (
	"archive/zip"
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/spf13/cobra"

	"ottla/internal/client"
	"ottla/internal/config"
)

func (a *App) debug() *cobra.Command {
	cmd := &cobra.Command{
		Use:     "debug",
		Short:   "Collect what a bug report needs",
		Args:    usageArgs(cobra.NoArgs),
		RunE:    needCommand,
		Example: example("ottla debug bundle"),
	}
	cmd.AddCommand(a.debugBundle(a.linkFlags(cmd.PersistentFlags())))
	return cmd
}

// bundle collects the files of an archive. Each has its own time limit, so a part of the
// cluster that hangs costs only its own files.
type bundle struct {
	*link
	node   NodeFlags
	output string
	urls   []string
	cpu    time.Duration

	work    sync.WaitGroup
	mu      sync.Mutex
	files   map[string][]byte
	missing map[string]string // why, by file
}

type missingPart struct {
	What   string `json:"what"`
	Reason string `json:"reason"`
}

func (a *App) debugBundle(l *link) *cobra.Command {
	b := &bundle{link: l, files: map[string][]byte{}, missing: map[string]string{}}
	cmd := &cobra.Command{
		Use:   "bundle",
		Short: "Write config, metadata, health, metrics and profiles to one archive",
		Long: `Write config, metadata, health, metrics and profiles to a zip archive. It has no passwords, keys
or records. It has the names of hosts, topics, groups and users. Its manifest.json names what could
not be collected. The exit code is 1 only if nothing could.

A node shows profiles only to its own machine. Run the command there with -c, which also works
for a controller and for a node that does not finish its start.`,
		Args:    usageArgs(cobra.NoArgs),
		Example: example("ottla debug bundle\nottla debug bundle -c server.properties -o node1.zip"),
		RunE:    func(cmd *cobra.Command, _ []string) error { return b.run(cmd.Context()) },
	}
	b.node.Add(cmd.Flags())
	cmd.Flags().StringVarP(&b.output, "output", "o", "", "`file` to write (default: ottla-bundle-TIME.zip)")
	cmd.Flags().StringSliceVar(&b.urls, "http", nil, "`URL`,… of the nodes' HTTP listeners (default: the brokers' listeners, and the listener in -c)")
	cmd.Flags().Var(Duration(&b.cpu, 5*time.Second), "cpu-profile", "`time` that the CPU profile covers; 0 for none")
	return cmd
}

func (b *bundle) run(ctx context.Context) error {
	switch {
	case b.app.WriteFile == nil:
		return errors.New("files cannot be written")
	case b.cpu != 0 && (b.cpu < time.Second || b.cpu > time.Minute):
		return usagef("--cpu-profile must be 0, or from 1s to 1m")
	case slices.ContainsFunc(b.urls, func(text string) bool { return parseListenerURL(text) == nil }):
		return usagef("--http takes URLs such as http://127.0.0.1:9644")
	}
	began := time.Now().UTC()
	b.app.Notef("Collecting. Each answer may take %s, and the CPU profile takes %s.", config.FormatDuration(b.timeout), config.FormatDuration(b.cpu))
	if err := b.collect(ctx); err != nil {
		return err
	}
	manifest := struct {
		File    string        `json:"file"`
		Version string        `json:"version"`
		Time    time.Time     `json:"time"`
		Files   []string      `json:"files"`
		Missing []missingPart `json:"missing"`
	}{cmp.Or(b.output, began.Format("ottla-bundle-20060102-150405.zip")), Version(), began, slices.Sorted(maps.Keys(b.files)), []missingPart{}}
	for _, name := range slices.Sorted(maps.Keys(b.missing)) {
		manifest.Missing = append(manifest.Missing, missingPart{name, b.missing[name]})
		b.app.Notef("ottla: not collected: %s: %s", name, b.missing[name])
	}
	if len(b.files) == 0 {
		return errors.New("nothing could be collected: name a node with -b, -c or --http")
	}
	b.addJSON("manifest.json", manifest, nil)
	if err := b.write(manifest.File, began); err != nil {
		return err
	}
	return b.app.Print(manifest, func(w io.Writer) {
		fmt.Fprintf(w, "wrote %s: %s, %d not collected\n", manifest.File, client.CountOf(len(b.files), "file"), len(b.missing))
	})
}

// add keeps a file, or why it is missing.
func (b *bundle) add(name string, content []byte, err error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if err != nil {
		b.missing[name] = hideInURLs(err.Error())
	} else {
		b.files[name] = content
	}
}

func (b *bundle) addJSON(name string, v any, err error) {
	content, invalid := json.MarshalIndent(v, "", "  ")
	b.add(name, content, cmp.Or(err, invalid))
}

func (b *bundle) write(file string, at time.Time) error {
	var content bytes.Buffer
	archive := zip.NewWriter(&content)
	for _, name := range slices.Sorted(maps.Keys(b.files)) {
		w, err := archive.CreateHeader(&zip.FileHeader{Name: name, Method: zip.Deflate, Modified: at})
		if err != nil {
			return err
		}
		if _, err := w.Write(b.files[name]); err != nil {
			return err
		}
	}
	if err := archive.Close(); err != nil {
		return err
	}
	return b.app.WriteFile(file, content.Bytes())
}
