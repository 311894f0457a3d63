package migration

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/testkit/workload"
	"ottla/interop/clients"
	"ottla/interop/target"
)

// The roles of clients. Those of consumers are the protocols of their groups.
const (
	roleIdempotent    = "idempotent"
	roleTransactional = "transactional"
	roleClassic       = "classic"
	roleConsumer      = "consumer"
	roleShare         = "share"
)

// tripClient is one client object with its library's default timeouts and retries. It
// is never replaced. Its id, group and transactional id are "LIBRARY-ROLE". It takes:
//
//	send V0 V1 …          one value for each partition; returns their offsets
//	begin, commit, abort  of a transaction
//	poll                  returns partition, offset and value of each record
//	acknowledge           commits or accepts the records of the last poll
type tripClient func(command string, values ...any) ([]int64, error)

// foreignClients runs a program with the arguments address, topic and roles. Role i
// reads commands from descriptor 3+2i. It answers each on the next descriptor with a
// line: a JSON array, or the text of an error.
func (c *Cluster) foreignClients(library string, program clients.Command, roles []string) (all []tripClient) {
	argv := slices.Concat(program.Argv, []string{strings.Join(c.Addrs(), ","), workload.Topic}, roles)
	cmd, output := exec.CommandContext(c.t.Context(), argv[0], argv[1:]...), new(target.Output)
	cmd.Env, cmd.Stderr = slices.Concat(os.Environ(), program.Env, c.Login(User).Env()), output
	for range roles {
		theirIn, commands, err1 := os.Pipe()
		answers, theirOut, err2 := os.Pipe()
		c.check(errors.Join(err1, err2))
		defer theirIn.Close()
		defer theirOut.Close()
		c.t.Cleanup(func() { commands.Close(); answers.Close() })
		cmd.ExtraFiles = append(cmd.ExtraFiles, theirIn, theirOut)
		lines := bufio.NewReader(answers)
		all = append(all, func(command string, values ...any) (numbers []int64, err error) {
			fmt.Fprintln(commands, append([]any{command}, values...)...)
			line, err := lines.ReadString('\n')
			if err != nil {
				return nil, fmt.Errorf("the program has ended: %w\n%s", err, output.Tail(20))
			}
			if json.Unmarshal([]byte(line), &numbers) != nil {
				return nil, errors.New(strings.TrimSpace(line))
			}
			return numbers, nil
		})
	}
	c.check(cmd.Start())
	c.t.Cleanup(func() {
		cmd.Wait()
		c.write(filepath.Join(c.t.ArtifactDir(), library+".log"), output.Tail(1<<30))
	})
	return all
}

// franzClient is a tripClient of franz-go.
type franzClient struct {
	*kgo.Client
	shared bool

	mu     sync.Mutex
	ackErr error
}

func (c *Cluster) franzClients(roles []string) (all []tripClient) {
	for _, role := range roles {
		name, f := "franz-go-"+role, &franzClient{shared: role == roleShare}
		member := []kgo.Opt{kgo.ConsumerGroup(name), kgo.ConsumeTopics(workload.Topic), kgo.DisableAutoCommit(), kgo.FetchIsolationLevel(kgo.ReadCommitted())}
		opts := map[string][]kgo.Opt{
			roleTransactional: {kgo.TransactionalID(name)},
			roleClassic:       member,
			roleConsumer:      append(member, kgo.ServerSideBalancer()),
			roleShare:         {kgo.ShareGroup(name), kgo.ConsumeTopics(workload.Topic), kgo.ShareAckCallback(f.acknowledged)},
		}[role]
		opts = append(opts, kgo.WithContext(c.t.Context()), kgo.ClientID(name), kgo.RecordPartitioner(kgo.ManualPartitioner()))
		f.Client = c.newClient(append(opts, c.Connect(User)...)...)
		all = append(all, f.call)
	}
	return all
}

func (f *franzClient) call(command string, values ...any) ([]int64, error) {
	switch command {
	case "send":
		return f.send(values)
	case "begin":
		return nil, f.BeginTransaction()
	case "commit", "abort":
		return nil, f.EndTransaction(f.Context(), command == "commit")
	case "poll":
		return f.poll()
	}
	return nil, f.acknowledge()
}

func (f *franzClient) send(values []any) (offsets []int64, err error) {
	var records []*kgo.Record
	for i, v := range values {
		records = append(records, &kgo.Record{Topic: workload.Topic, Partition: int32(i), Value: fmt.Append(nil, v)})
	}
	err = f.ProduceSync(f.Context(), records...).FirstErr()
	for _, r := range records {
		offsets = append(offsets, r.Offset)
	}
	return offsets, err
}

func (f *franzClient) poll() (numbers []int64, err error) {
	ctx, cancel := context.WithTimeout(f.Context(), time.Second)
	defer cancel()
	fetches := f.PollFetches(ctx)
	for r := range fetches.RecordsAll() {
		numbers = append(numbers, int64(r.Partition), r.Offset, int64(workload.ParseValue(r.Value)))
	}
	fetches.EachError(func(_ string, _ int32, e error) {
		// ErrGroupSession only tells that the client joins its group again.
		if _, rejoins := errors.AsType[*kgo.ErrGroupSession](e); !rejoins && !errors.Is(e, context.DeadlineExceeded) {
			err = e
		}
	})
	return numbers, err
}

func (f *franzClient) acknowledge() error {
	if !f.shared {
		return f.CommitUncommittedOffsets(f.Context())
	}
	f.MarkAcks(kgo.AckAccept)
	err := f.FlushAcks(f.Context())
	f.mu.Lock()
	defer f.mu.Unlock()
	err, f.ackErr = errors.Join(err, f.ackErr), nil
	return err
}

func (f *franzClient) acknowledged(_ *kgo.Client, results kgo.ShareAckResults) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, r := range results {
		if r.Err != nil {
			f.ackErr = r.Err
		}
	}
}
