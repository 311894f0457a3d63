package streams

import (
	"cmp"
	"slices"
)

// Member is a stream thread as the assignor sees it.
type Member struct {
	// Process is the instance of the application that the thread belongs to.
	Process string
	// Previous is the member's last target.
	Previous Tasks
}

// Assign computes the target of each member: Kafka's sticky assignor. A layout
// that is not ready has no tasks.
//
//  1. Every member has space for the same number of active tasks, give or take one. That also
//     holds for the stateful ones alone, so they are placed first.
//  2. An active task goes to the first of these members that has space: the one that
//     warms it up, its own, one that has its standby, the least loaded.
//  3. A stateful task gets standbys copies, each in another process. It gets fewer
//     if there are too few processes.
//  4. A copy stays on a member that has the state, unless that member is above the
//     average load. The other copies go to the least loaded process.
//
// Rejected: a min-cost flow. It saves a few moves, but takes seconds for large
// groups, and all groups of the shard wait meanwhile.
func Assign(layout *Layout, members []Member, standbys int) []Tasks {
	a := assignment{had: map[Task][]*thread{}}
	targets := make([]Tasks, len(members))
	byID := map[string]*process{}
	for i, m := range members {
		p := byID[m.Process]
		if p == nil {
			p = &process{}
			byID[m.Process], a.processes = p, append(a.processes, p)
		}
		t := &thread{process: p, previous: m.Previous, tasks: Tasks{}}
		targets[i], p.threads = t.tasks, append(p.threads, t)
		for task := range m.Previous {
			a.had[task] = append(a.had[task], t)
		}
	}
	if len(members) > 0 && layout.Ready() {
		all, stateful := layout.tasks()
		a.hosts = make(map[Task][]*process, len(all))
		standbys = min(standbys, len(a.processes)-1)
		a.actives(stateful, len(members))
		a.actives(all, len(members))
		a.standbys(stateful, standbys, (len(all)+standbys*len(stateful)+len(members)-1)/len(members))
	}
	return targets
}

type assignment struct {
	processes []*process
	had       map[Task][]*thread  // the threads of the last target
	hosts     map[Task][]*process // the processes of the new one
}

type process struct {
	threads []*thread
	load    int
}

type thread struct {
	process         *process
	previous, tasks Tasks
}

func (t *thread) compare(u *thread) int { return cmp.Compare(len(t.tasks), len(u.tasks)) }

// compare orders processes by their idlest threads, then by load per thread.
func (p *process) compare(q *process) int {
	return cmp.Or(p.threads[0].compare(q.threads[0]), cmp.Compare(p.load*len(q.threads), q.load*len(p.threads)))
}

func (a *assignment) give(t *thread, task Task, role Role) {
	t.tasks[task] = Hold{Role: role}
	t.process.load++
	a.hosts[task] = append(a.hosts[task], t.process)
}

// actives is steps 1 and 2. Tasks are kept in the order of their partitions, so
// a member with too many gives up some of every subtopology. A task that is placed stays there.
func (a *assignment) actives(tasks []Task, members int) {
	share, extra := len(tasks)/members, len(tasks)%members
	for _, p := range a.processes {
		for _, t := range p.threads {
			if len(t.tasks) > share {
				extra--
			}
		}
	}
	byPartition := slices.Clone(tasks)
	slices.SortStableFunc(byPartition, func(x, y Task) int { return cmp.Compare(x.Partition, y.Partition) })
	for _, role := range []Role{Warmup, Active, Standby} {
		for _, task := range byPartition {
			for _, t := range a.had[task] {
				if a.hosts[task] != nil || t.previous[task].Role != role || len(t.tasks) >= share+min(extra, 1) {
					continue
				}
				a.give(t, task, Active)
				if len(t.tasks) > share {
					extra--
				}
			}
		}
	}
	a.fill(tasks, Active, 1)
}

// standbys is steps 3 and 4.
func (a *assignment) standbys(tasks []Task, copies, average int) {
	for _, task := range tasks {
		for _, t := range a.had[task] {
			if len(a.hosts[task]) <= copies && len(t.tasks) < average && !slices.Contains(a.hosts[task], t.process) {
				a.give(t, task, Standby)
			}
		}
	}
	a.fill(tasks, Standby, 1+copies)
}

// fill gives each task to the least loaded threads until n processes have it.
func (a *assignment) fill(tasks []Task, role Role, n int) {
	for _, p := range a.processes {
		slices.SortStableFunc(p.threads, (*thread).compare)
	}
	slices.SortStableFunc(a.processes, (*process).compare)
	for _, task := range tasks {
		for len(a.hosts[task]) < n {
			i := slices.IndexFunc(a.processes, func(p *process) bool { return !slices.Contains(a.hosts[task], p) })
			p := a.processes[i]
			a.give(p.threads[0], task, role)
			sink(p.threads, (*thread).compare)
			sink(a.processes[i:], (*process).compare)
		}
	}
}

// sink moves the first element of an otherwise sorted list behind its equals.
func sink[T any](list []T, compare func(T, T) int) {
	first := list[0]
	n, _ := slices.BinarySearchFunc(list[1:], first, func(x, y T) int { return cmp.Or(compare(x, y), -1) })
	copy(list, list[1:n+1])
	list[n] = first
}
