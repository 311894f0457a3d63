// Package streams holds the algorithms and records of streams groups (KIP-1071).
// It is pure. Package group keeps the groups and decides their requests.
//
// Start reading at Layout (which tasks and topics a topology has), then Assign
// (which member shall run which task) and Current.Next (how it gets there).
package streams

import (
	"cmp"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"
)

//go:generate go run ../../recordschema/gen

// Task is one partition of all input topics of a subtopology.
type Task struct {
	Subtopology string
	Partition   int32
}

func (t Task) compare(u Task) int {
	return cmp.Or(cmp.Compare(t.Subtopology, u.Subtopology), cmp.Compare(t.Partition, u.Partition))
}

// Role says what a member does with a task.
type Role int8

// The roles.
const (
	Active  Role = iota + 1 // processes the input
	Standby                 // keeps a copy of the state
	Warmup                  // builds a copy of the state, to become active
)

// becomes tells whether a running task takes the role next without being revoked.
// Only a task that is active, or that has no next role, must stop first.
func (r Role) becomes(next Role) bool { return next == Active || next != 0 && r != Active }

// Hold is how a member has a task. The zero value means that it does not.
type Hold struct {
	Role Role
	// Since is the member epoch in which an active task was assigned.
	Since int32
}

// Tasks are the tasks of one member. A member has a task in one role at most.
type Tasks map[Task]Hold

// readTasks reads the active, standby and warm-up lists of a record. An active
// task without an assignment epoch gets since.
func readTasks(since int32, byRole ...[]TaskIDs) Tasks {
	n := 0
	for _, list := range byRole[0] {
		n += len(list.Partitions)
	}
	tasks := make(Tasks, n)
	for r, lists := range slices.Backward(byRole) {
		for _, list := range lists {
			for i, p := range list.Partitions {
				hold := Hold{Role: Active + Role(r)}
				if len(list.AssignmentEpochs) == len(list.Partitions) {
					hold.Since = list.AssignmentEpochs[i]
				} else if hold.Role == Active {
					hold.Since = since
				}
				tasks[Task{list.SubtopologyID, p}] = hold
			}
		}
	}
	return tasks
}

// Reported returns the tasks that a heartbeat says its member runs, or nil if it
// does not say.
func Reported(req *kmsg.StreamsGroupHeartbeatRequest) Tasks {
	if req.ActiveTasks == nil {
		return nil
	}
	convert := func(lists []kmsg.TaskIDs) []TaskIDs {
		return mapped(lists, func(l kmsg.TaskIDs) TaskIDs { return TaskIDs{SubtopologyID: l.SubtopologyID, Partitions: l.Partitions} })
	}
	return readTasks(0, convert(req.ActiveTasks), convert(req.StandbyTasks), convert(req.WarmupTasks))
}

// Sorted lists the tasks by subtopology and partition.
func (t Tasks) Sorted() []Task {
	all := slices.AppendSeq(make([]Task, 0, len(t)), maps.Keys(t))
	slices.SortFunc(all, Task.compare)
	return all
}

// Has tells whether one of the tasks has that role.
func (t Tasks) Has(role Role) bool {
	for _, hold := range t {
		if hold.Role == role {
			return true
		}
	}
	return false
}

// lists returns the tasks of one role as records have them.
func (t Tasks) lists(role Role, withEpochs bool) (lists []TaskIDs) {
	if !t.Has(role) {
		return nil
	}
	for _, task := range t.Sorted() {
		if t[task].Role != role {
			continue
		}
		if len(lists) == 0 || lists[len(lists)-1].SubtopologyID != task.Subtopology {
			lists = append(lists, TaskIDs{SubtopologyID: task.Subtopology, AssignmentEpochs: []int32{}})
		}
		last := &lists[len(lists)-1]
		last.Partitions = append(last.Partitions, task.Partition)
		if withEpochs {
			last.AssignmentEpochs = append(last.AssignmentEpochs, t[task].Since)
		}
	}
	return lists
}

// Wire returns the tasks as responses have them. No list is nil.
func (t Tasks) Wire() kmsg.StreamsAssignment {
	of := func(role Role) []kmsg.TaskIDs {
		return mapped(t.lists(role, false), func(l TaskIDs) kmsg.TaskIDs {
			return kmsg.TaskIDs{SubtopologyID: l.SubtopologyID, Partitions: l.Partitions}
		})
	}
	return kmsg.StreamsAssignment{ActiveTasks: of(Active), StandbyTasks: of(Standby), WarmupTasks: of(Warmup)}
}

// Record returns the record of a member's target.
func (t Tasks) Record() *TargetAssignmentMemberValue {
	return &TargetAssignmentMemberValue{ActiveTasks: t.lists(Active, false), StandbyTasks: t.lists(Standby, false), WarmupTasks: t.lists(Warmup, false)}
}

// Tasks is the inverse of Tasks.Record.
func (v *TargetAssignmentMemberValue) Tasks() Tasks {
	return readTasks(0, v.ActiveTasks, v.StandbyTasks, v.WarmupTasks)
}

// Covers tells whether a member that was assigned t may run all of running. A
// standby may still run where it has been promoted.
func (t Tasks) Covers(running Tasks) bool {
	for task, hold := range running {
		if !hold.Role.becomes(t[task].Role) {
			return false
		}
	}
	return true
}

// mapped converts a list. The result is not nil.
func mapped[From, To any](list []From, convert func(From) To) []To {
	out := make([]To, len(list))
	for i, v := range list {
		out[i] = convert(v)
	}
	return out
}
