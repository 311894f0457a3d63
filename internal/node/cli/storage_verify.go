package cli

import (
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"slices"

	"github.com/spf13/cobra"

	"ottla/internal/cli"
	"ottla/internal/client"
	"ottla/internal/datadir"
	"ottla/internal/raft"
	"ottla/internal/record"
	"ottla/internal/storage/inspect"
	"ottla/internal/vfs"
)

type verifyFlags struct {
	skipRecords bool
	limit       int
	// metadataDir is the argument that has the metadata log, if exactly one has.
	metadataDir string
	// dirs are all arguments.
	dirs []string
}

func storageVerify(app *cli.App) *cobra.Command {
	f := &verifyFlags{}
	cmd := &cobra.Command{
		Use:   "verify DIR…",
		Short: "Check every invariant of a stopped node's data",
		Long: `Check the log dirs of a stopped node, Ottla's or Kafka's, or the folders of single
partitions: batches and records, indexes, producer snapshots, leader epochs,
checkpoints, the metadata log with its snapshots. Nothing is changed. Each problem
is reported with the file, and with offset and byte position if it has them.
Name all dirs of a node together, because the checksums of the checkpoints count
only with its metadata.log.dir.

Exit code 0: no problem; 1: a problem, or the data could not be read.`,
		Args:    cli.UsageArgs(cobra.MinimumNArgs(1)),
		Example: "  ottla storage verify ./ottla-data\n  ottla storage verify ./ottla-data/orders-0 --format json",
		RunE: func(_ *cobra.Command, args []string) error {
			if f.limit < 1 {
				return cli.Usagef("--limit %d: must be at least 1", f.limit)
			}
			return verify(app, vfs.OS{}, args, f)
		},
	}
	cmd.Flags().BoolVar(&f.skipRecords, "skip-records", false, "check batches by header and CRC only, without decompressing them")
	cmd.Flags().IntVar(&f.limit, "limit", 1000, "stop the check of a DIR after this many `problems`")
	return cmd
}

// verified is the result for one folder.
type verified struct {
	Dir      string          `json:"dir"`
	Problems []problemOfFile `json:"problems"`
	Error    string          `json:"error,omitempty"`
}

// problemOfFile is a inspect.Problem without unknown fields.
type problemOfFile struct {
	File      string `json:"file"`
	Segment   *int64 `json:"segment,omitempty"`
	Offset    *int64 `json:"offset,omitempty"`
	Position  *int64 `json:"position,omitempty"`
	Invariant string `json:"invariant,omitempty"`
	Message   string `json:"message"`
	text      string
}

func known(n int64) *int64 {
	if n < 0 {
		return nil
	}
	return &n
}

func verify(app *cli.App, fsys vfs.FS, dirs []string, f *verifyFlags) error {
	codecs := record.NewCodecs()
	result := struct {
		Dirs []verified `json:"dirs"`
	}{}
	sound := true
	withMetadata := slices.DeleteFunc(slices.Clone(dirs), func(dir string) bool {
		_, err := fsys.Stat(filepath.Join(dir, raft.TopicPartition))
		return err != nil
	})
	if len(withMetadata) == 1 { // otherwise they belong to several nodes
		f.metadataDir, f.dirs = withMetadata[0], dirs
	}
	for _, dir := range dirs {
		v := verified{Dir: dir, Problems: []problemOfFile{}}
		problems, err := verifyDir(fsys, codecs, dir, f)
		for _, p := range problems {
			v.Problems = append(v.Problems, problemOfFile{p.File, known(p.Segment), known(p.Offset), known(p.Pos), p.Invariant, p.Message, p.String()})
		}
		if err != nil {
			v.Error = err.Error()
			app.Notef("ottla: %s: %v", dir, err)
		}
		sound = sound && err == nil && len(problems) == 0
		result.Dirs = append(result.Dirs, v)
	}
	err := app.Print(result, func(w io.Writer) {
		for _, v := range result.Dirs {
			for _, p := range v.Problems {
				fmt.Fprintln(w, p.text)
			}
			if v.Error == "" {
				fmt.Fprintf(w, "%s: %s\n", v.Dir, client.CountOf(len(v.Problems), "problem"))
			}
		}
	})
	if err == nil && !sound {
		err = cli.ErrItems
	}
	return err
}

func verifyDir(fsys vfs.FS, codecs *record.Codecs, dir string, f *verifyFlags) ([]inspect.Problem, error) {
	if here, err := filepath.Abs(dir); err == nil && filepath.Clean(dir) == "." {
		dir = here // its name tells a partition from a log dir
	}
	unlock, err := lockDir(fsys, dir)
	if errors.Is(err, vfs.ErrLocked) {
		return nil, fmt.Errorf("a node is running there: stop it first (%s is locked)", lockFile)
	}
	if err != nil {
		return nil, err
	}
	defer unlock()
	problems, err := inspect.Verify(dir, inspect.VerifyOptions{FS: fsys, Codecs: codecs, Headers: f.skipRecords, Limit: f.limit, MetadataDir: f.metadataDir, OtherDirs: f.dirs})
	if err != nil || len(problems) >= f.limit {
		return problems, err
	}
	if filepath.Base(dir) == raft.TopicPartition {
		dir = filepath.Dir(filepath.Clean(dir))
	}
	more, err := datadir.Verify(fsys, dir, codecs)
	return append(problems, more...), err
}
