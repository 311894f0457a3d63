package manifest

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"reflect"
	"slices"
	"strconv"
	"strings"

	"go.yaml.in/yaml/v3"

	"ottla/internal/textfile"
)

// kubeObject has what matters of a KafkaTopic, or of the list that kubectl prints.
type kubeObject struct {
	APIVersion string `yaml:"apiVersion"`
	Kind       string `yaml:"kind"`
	Metadata   struct {
		Name        string            `yaml:"name"`
		Labels      map[string]string `yaml:"labels"`
		Annotations map[string]string `yaml:"annotations"`
	} `yaml:"metadata"`
	Spec   yaml.Node `yaml:"spec"`
	Status struct {
		TopicName string `yaml:"topicName"`
	} `yaml:"status"`
	Items []yaml.Node `yaml:"items"`
}

type kafkaTopicSpec struct {
	TopicName  string  `yaml:"topicName"`
	Partitions int32   `yaml:"partitions"`
	Replicas   int16   `yaml:"replicas"`
	Config     Configs `yaml:"config"`
}

// Other fields are refused: a spec that is misspelt or wrongly indented would lose its retention.
var (
	objectFields   = []string{"apiVersion", "kind", "metadata", "spec", "status"}
	metadataFields = []string{
		"name", "namespace", "labels", "annotations", "finalizers", "ownerReferences", "managedFields", "uid", "resourceVersion",
		"generation", "generateName", "selfLink", "creationTimestamp", "deletionTimestamp", "deletionGracePeriodSeconds",
	}
)

// isKubeObject tells whether a document has a kind or an apiVersion, and no section of a manifest.
func isKubeObject(n *yaml.Node) (is bool) {
	if n.Kind != yaml.MappingNode {
		return false
	}
	for pair := range slices.Chunk(n.Content, 2) {
		if _, unknown := fieldOf(reflect.TypeFor[Manifest](), pair[0].Value); unknown == nil {
			return false
		}
		is = is || pair[0].Value == "kind" || pair[0].Value == "apiVersion"
	}
	return is
}

// parseKubeObjects returns the topics of the valid KafkaTopics, and rejects all other objects.
func parseKubeObjects(documents []*yaml.Node) (*Manifest, error) {
	m := new(Manifest)
	for _, n := range documents {
		if !isKubeObject(n) {
			return nil, fmt.Errorf("line %d: this document is not a Kubernetes resource, unlike others in the file. Give it a file of its own", n.Line)
		}
		var list kubeObject
		if n.Decode(&list) != nil || list.Kind != "List" && list.Kind != "KafkaTopicList" {
			m.addKafkaTopic(n)
			continue
		}
		if len(list.Items) == 0 {
			m.reject(fmt.Errorf("line %d: the list has no items: see whether kubectl had the right namespace", n.Line))
		}
		for i := range list.Items {
			m.addKafkaTopic(&list.Items[i])
		}
	}
	return m, nil
}

func (m *Manifest) addKafkaTopic(n *yaml.Node) {
	var o kubeObject
	badForm := firstMistake(n.Decode(&o))
	if o.Kind != "KafkaTopic" {
		m.reject(cmp.Or(badForm, otherKind(n.Line, o.Kind)))
		if t, _ := o.topic(); o.Kind != "KafkaUser" && o.checkAPIVersion() == nil { // the kind may be misspelt
			m.rejected.note(t, true)
		}
		return
	}
	t, invalid := o.topic()
	if err := cmp.Or(o.checkAPIVersion(), badForm, checkKubeFields(n), invalid); err != nil {
		m.reject(fmt.Errorf("KafkaTopic %q at line %d: %w", o.Metadata.Name, n.Line, err))
		m.rejected.note(t, true)
		return
	}
	m.Topics = append(m.Topics, t)
}

func otherKind(line int, kind string) error {
	if kind == "KafkaUser" {
		return fmt.Errorf("line %d: a KafkaUser is not read: write it as users, acls and quotas in a file of its own", line)
	}
	return fmt.Errorf("line %d: the kind %q is not read, only Strimzi's KafkaTopic: correct it, or leave this resource out", line, kind)
}

// checkAPIVersion refuses the KafkaTopic of other operators, which has other fields.
func (o *kubeObject) checkAPIVersion() error {
	if !strings.HasPrefix(o.APIVersion, "kafka.strimzi.io/") {
		return fmt.Errorf("the apiVersion %q is not read, only one of kafka.strimzi.io: write the topic under topics", o.APIVersion)
	}
	return nil
}

func checkKubeFields(n *yaml.Node) error {
	var object, metadata map[string]yaml.Node
	if err := n.Decode(&object); err != nil {
		return firstMistake(err)
	}
	inner := object["metadata"]
	return cmp.Or(firstMistake(inner.Decode(&metadata)), onlyFields(object, objectFields), onlyFields(metadata, metadataFields))
}

func onlyFields(fields map[string]yaml.Node, known []string) error {
	for _, name := range slices.Sorted(maps.Keys(fields)) {
		if !slices.Contains(known, name) {
			return textfile.Unknown("field", name, known)
		}
	}
	return nil
}

// topic returns as much as it can read, and the first mistake.
func (o *kubeObject) topic() (Topic, error) {
	spec, badSpec := o.spec()
	t := Topic{
		Name: cmp.Or(spec.TopicName, o.Metadata.Name), Partitions: spec.Partitions, ReplicationFactor: spec.Replicas, Configs: spec.Config,
		strimziCluster: o.Metadata.Labels["strimzi.io/cluster"],
	}
	var badAnnotation error
	t.unmanaged, badAnnotation = o.unmanaged()
	switch err := cmp.Or(badSpec, badAnnotation); {
	case err != nil:
		return t, err
	case o.Status.TopicName != "" && o.Status.TopicName != t.Name: // pruning would delete the one with the records
		return t, fmt.Errorf("it names the topic %q, but its status has %q, and a topic cannot be renamed: correct spec.topicName", t.Name, o.Status.TopicName)
	case t.unmanaged != "" && t.Name != "":
		return t, nil
	}
	_, err := t.resolve(Sources{})
	return t, err
}

func (o *kubeObject) spec() (spec kafkaTopicSpec, _ error) {
	if o.Spec.IsZero() {
		return spec, nil
	}
	n := *cmp.Or(o.Spec.Alias, &o.Spec)
	for i := 0; n.Kind == yaml.MappingNode && i < len(n.Content); i += 2 {
		if n.Content[i].Value != "config" {
			continue
		}
		if n.Content[i+1].Tag == nullTag { // a template leaves "config:" for a topic without configs
			n.Content = slices.Concat(n.Content[:i], n.Content[i+2:])
			break
		}
		for _, value := range n.Content[i+1].Content {
			simplifyValue(value)
		}
	}
	err := decodeNode(&n, &spec, "spec")
	return spec, err
}

// simplifyValue rewrites a list, which Strimzi takes, and a whole number with an exponent, which Helm writes.
func simplifyValue(n *yaml.Node) {
	var items []string
	if n.Kind == yaml.SequenceNode && n.Decode(&items) == nil && len(items) == len(n.Content) {
		n.Kind, n.Content = yaml.ScalarNode, nil
		n.SetString(strings.Join(items, ","))
	}
	if f, err := strconv.ParseFloat(n.Value, 64); n.Tag == "!!float" && err == nil && f == math.Trunc(f) && math.Abs(f) < 1<<53 && strings.Contains(n.Value, "e+") {
		n.SetString(strconv.FormatInt(int64(f), 10))
	}
}

// unmanaged returns the annotation with which Strimzi leaves the topic alone, if it has one.
func (o *kubeObject) unmanaged() (string, error) {
	for _, a := range []struct{ name, stops string }{{"strimzi.io/managed", "false"}, {"strimzi.io/pause-reconciliation", "true"}} {
		text, set := o.Metadata.Annotations[a.name]
		switch value := strings.ToLower(text); {
		case value == a.stops:
			return a.name + "=" + value, nil
		case set && value != "true" && value != "false":
			return "", fmt.Errorf("the annotation %s must be true or false", a.name)
		}
	}
	return "", nil
}

// warnOfStrimziClusters is for a folder that Strimzi's operators have shared by a label.
func (p *Plan) warnOfStrimziClusters() {
	clusters := map[string]bool{}
	for _, t := range p.manifest.Topics {
		clusters[t.strimziCluster] = true
	}
	delete(clusters, "")
	if len(clusters) > 1 {
		p.warnf("the label strimzi.io/cluster names several clusters (%s), but all topics go to this one", strings.Join(slices.Sorted(maps.Keys(clusters)), ", "))
	}
}
