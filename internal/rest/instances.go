package rest

import (
	"cmp"
	"context"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"
	"unicode/utf8"

	"github.com/google/uuid"

	"ottla/internal/acl"
	"ottla/internal/config"
)

// instanceKey includes the principal: nobody else can find an instance or take its name.
type instanceKey struct{ principal, group, name string }

// instance is a consumer of v2.
type instance struct {
	instanceKey
	format     dataFormat
	reset      string // auto.offset.reset
	autoCommit bool
	timeout    time.Duration // of a poll
	revoked    func() bool
	groups     acl.Groups      // of the login with which it connects
	closing    context.Context // ends with the service
	ended      chan struct{}

	// turn is held by one request at a time, and guards the next two fields.
	turn   chan struct{}
	used   time.Time
	member *member // nil without a subscription

	// mu guards the rest against rebalances. A poll holds it from fetch to delivery, so
	// others see only the positions of delivered records.
	mu        sync.Mutex
	cursor    cursor // has all assigned partitions
	committed positions
	former    positions // before a rebalance
}

// unknownPosition is the position of a partition before its first poll or seek.
const unknownPosition = -1

// instances are the consumers of a node.
type instances struct {
	budget   *budget
	idle     time.Duration
	open     context.Context
	cancel   context.CancelFunc
	watchers sync.WaitGroup

	mu  sync.Mutex
	all map[instanceKey]*instance
}

func (is *instances) init(b *budget, idle time.Duration) {
	is.budget, is.idle, is.all = b, idle, map[instanceKey]*instance{}
	is.open, is.cancel = context.WithCancel(context.Background())
}

func (is *instances) close() {
	is.mu.Lock()
	is.cancel()
	is.mu.Unlock()
	is.watchers.Wait()
}

func (is *instances) add(in *instance) error {
	is.mu.Lock()
	defer is.mu.Unlock()
	if err := is.open.Err(); err != nil {
		return err
	}
	if is.all[in.instanceKey] != nil {
		return instanceExists.errorf("the consumer instance %s exists: delete it, or choose another name", in.name)
	}
	if err := is.budget.take(in.principal, 1); err != nil {
		return err
	}
	is.all[in.instanceKey] = in
	is.watchers.Go(func() { is.watch(in) })
	return nil
}

// watch removes an instance when it is idle, its login is revoked or the service closes.
func (is *instances) watch(in *instance) {
	for ticks := time.Tick(min(checkInterval, is.idle)); ; <-in.turn {
		select {
		case <-ticks:
		case <-is.open.Done():
		case <-in.ended:
		}
		if !in.acquire(context.Background()) {
			return
		}
		if is.open.Err() != nil || time.Since(in.used) > is.idle || in.revoked() {
			is.remove(in)
		}
	}
}

// acquire takes the turn, unless the instance or ctx ends.
func (in *instance) acquire(ctx context.Context) bool {
	select {
	case in.turn <- struct{}{}:
	case <-ctx.Done():
		return false
	}
	select {
	case <-in.ended:
		<-in.turn
		return false
	default:
		return true
	}
}

// acquireFor is acquire. It ends an instance whose user has changed groups: its connections have the former rights.
func (is *instances) acquireFor(c *call, in *instance) bool {
	if !in.acquire(c.r.Context()) {
		return false
	}
	if in.groups != c.login.Groups {
		is.remove(in)
		<-in.turn
		return false
	}
	return true
}

// remove ends an instance without a commit. The caller has the turn.
func (is *instances) remove(in *instance) {
	in.leave()
	close(in.ended)
	is.mu.Lock()
	defer is.mu.Unlock()
	delete(is.all, in.instanceKey)
	is.budget.release(in.principal, 1)
}

// onInstance runs a route with the turn of the caller's instance.
func onInstance(serve func(*call, *instance) (any, error)) func(*call) (any, error) {
	return func(c *call) (any, error) {
		is, key := &c.instances, instanceKey{c.login.Principal, c.r.PathValue("group"), c.r.PathValue("instance")}
		is.mu.Lock()
		in := is.all[key]
		is.mu.Unlock()
		if in == nil || !is.acquireFor(c, in) {
			return nil, instanceNotFound.errorf("you have no consumer instance %.255s in the group %.255s on this node. Create it. "+
				"An instance ends after %s without a request, when its node stops, and when its login or rights end", key.name, key.group, config.FormatDuration(is.idle))
		}
		defer func() {
			in.used = time.Now()
			<-in.turn
		}()
		c.renew()
		return serve(c, in)
	}
}

type instanceConfig struct {
	Name       string  `json:"name"`
	ID         string  `json:"id"` // the older word for it
	Format     string  `json:"format"`
	Reset      string  `json:"auto.offset.reset"`
	AutoCommit setting `json:"auto.commit.enable"`
	MinBytes   setting `json:"fetch.min.bytes"` // without effect
	Timeout    setting `json:"consumer.request.timeout.ms"`
	Isolation  string  `json:"isolation.level"`
}

func createInstance(c *call) (any, error) {
	var config instanceConfig
	if err := c.decode(&config); err != nil {
		return nil, err
	}
	in := &instance{
		instanceKey: instanceKey{c.login.Principal, c.r.PathValue("group"), cmp.Or(config.Name, config.ID, "rest-consumer-"+uuid.NewString())},
		revoked:     c.login.Revoked, ended: make(chan struct{}), turn: make(chan struct{}, 1), used: time.Now(),
		cursor: cursor{next: positions{}}, committed: positions{}, former: positions{}, closing: c.instances.open,
		groups: c.login.Groups,
	}
	if err := in.configure(config); err != nil {
		return nil, invalidConsumer.errorf("%v", err)
	}
	base := c.baseURL() + "/consumers/" + url.PathEscape(in.group) + "/instances/" + url.PathEscape(in.name)
	return object{"instance_id": in.name, "base_uri": base}, c.instances.add(in)
}

func (in *instance) configure(config instanceConfig) (err error) {
	if max(len(in.name), len(in.group)) > maxNameBytes || strings.Trim(in.name, "./") == "" || !utf8.ValidString(in.group) {
		return invalid.errorf("the names of instance and group must be texts of at most %d bytes that can be part of a path", maxNameBytes)
	}
	if in.reset = cmp.Or(config.Reset, "latest"); !slices.Contains([]string{"earliest", "latest", "none"}, in.reset) {
		return invalid.errorf("auto.offset.reset must be earliest, latest or none")
	}
	if in.autoCommit, err = strconv.ParseBool(cmp.Or(string(config.AutoCommit), "true")); err != nil {
		return invalid.errorf("auto.commit.enable must be true or false")
	}
	millis, err := strconv.ParseUint(cmp.Or(string(config.Timeout), "1000"), 10, 31)
	if err != nil {
		return invalid.errorf("consumer.request.timeout.ms must be a whole number from 0")
	}
	in.timeout = min(time.Duration(millis)*time.Millisecond, maxWait)
	if in.cursor.committed, err = parseIsolation(config.Isolation); err != nil {
		return err
	}
	in.format, err = parseFormat(cmp.Or(config.Format, string(asBinary)))
	return err
}

func deleteInstance(c *call, in *instance) (any, error) {
	defer c.instances.remove(in)
	return unsubscribe(c, in)
}
