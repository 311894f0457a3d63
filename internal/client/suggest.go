package client

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/textfile"
)

// WithSuggestion adds the nearest name to the problem of an item that does not exist, such as "topic ordres".
func WithSuggestion(item string, p *Problem, names func() []string) *Problem {
	if names == nil || p.Code != kerr.UnknownTopicOrPartition.Message && p.Code != kerr.GroupIDNotFound.Message {
		return p
	}
	_, name, _ := strings.Cut(item, " ")
	hinted := *p
	if hint := suggestion(name, names()); hint != "" {
		hinted.Message = strings.TrimSuffix(p.Message, ".") + hint
	}
	return &hinted
}

// suggestion returns the end of a sentence that offers the nearest name. It is empty if no name is near.
func suggestion(name string, names []string) string {
	if near := textfile.Nearest(name, names); near != "" {
		return fmt.Sprintf("; did you mean %s?", near)
	}
	return ""
}

// TopicNames lists the topics of the cluster; none if it does not answer.
func TopicNames(ctx context.Context, cl *kgo.Client) func() []string {
	return func() []string {
		return allTopics(ctx, kadm.NewClient(cl))
	}
}

func allTopics(ctx context.Context, admin *kadm.Client) []string {
	topics, err := admin.ListTopics(ctx)
	if err != nil {
		return nil
	}
	// The client also remembers a name that it has asked for in vain.
	return slices.DeleteFunc(topics.Names(), func(name string) bool { return topics[name].Err != nil })
}

// GroupNames lists the groups of the cluster; none if it does not answer.
func GroupNames(ctx context.Context, cl *kgo.Client) func() []string {
	return func() []string {
		groups, err := kadm.NewClient(cl).ListGroups(ctx)
		if err != nil {
			return nil
		}
		return groups.Groups()
	}
}
