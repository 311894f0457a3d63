package monitoring

import (
	"net"
	"strconv"

	"ottla/internal/metadata"
	"ottla/internal/raft"
)

// cluster emits what follows from the metadata and from this node's replicas. Dashboards add the
// series of all nodes up, so each comes from the same nodes as in Kafka.
func (s *scrape) cluster(img *metadata.Image) {
	s.sickBrokers(img)
	if s.Controller {
		s.controller(img)
	}
	if s.Broker {
		s.broker(img.Broker(s.ID))
		s.replication()
	}
	s.partitions(img)
}

// controller emits Kafka's KafkaController metrics, which standby controllers have too.
func (s *scrape) controller(img *metadata.Image) {
	var brokers, fenced, leaderless, imbalanced int
	for b := range img.Brokers() {
		if b.Fenced {
			fenced++
		} else {
			brokers++
		}
	}
	for topic := range img.Topics() {
		for p := range topic.Partitions() {
			if p.Leader == metadata.NoLeader {
				leaderless++
			}
			if p.Leader != p.Replicas[0] {
				imbalanced++
			}
		}
	}
	const prefix = "kafka_controller_kafkacontroller_"
	s.gauge(prefix+"activebrokercount", "Brokers that are registered and not fenced.", float64(brokers))
	s.gauge(prefix+"fencedbrokercount", "Brokers that are registered and fenced.", float64(fenced))
	s.gauge(prefix+"globaltopiccount", "Topics of the cluster.", float64(img.NumTopics()))
	s.gauge(prefix+"globalpartitioncount", "Partitions of the cluster.", float64(img.NumPartitions()))
	s.gauge(prefix+"offlinepartitionscount", "Partitions without a leader.", float64(leaderless))
	s.gauge(prefix+"preferredreplicaimbalancecount", "Partitions that are not led by their first replica.", float64(imbalanced))
}

// The values of Kafka's BrokerState.
const (
	brokerStarting = 1
	brokerRecovery = 2
	brokerRunning  = 3
	brokerStopping = 6
)

// broker emits the state of this node's registration, which may be nil.
func (s *scrape) broker(b *metadata.Broker) {
	state := brokerRunning
	switch {
	case b == nil:
		state = brokerStarting
	case b.InControlledShutdown:
		state = brokerStopping
	case b.Fenced:
		state = brokerRecovery
	}
	s.gauge("kafka_server_kafkaserver_brokerstate", "1: not registered, 2: fenced, 3: running, 6: in a controlled shutdown.", float64(state))
	if b != nil && !b.Fenced && len(b.Listeners) > 0 {
		address := net.JoinHostPort(b.Listeners[0].Host, strconv.Itoa(int(b.Listeners[0].Port)))
		s.gauge("kafka_broker_info", "1 for a broker that clients may use.", 1, "address", label(address), "id", strconv.Itoa(int(b.ID)))
	}
}

// reportsRest tells whether this node has those series of kafka_exporter that belong to no leader. That is
// the first broker that clients may use, and without one the active controller.
func (s *scrape) reportsRest(img *metadata.Image) (reports bool, brokers int) {
	for b := range img.Brokers() {
		if !b.Fenced {
			reports = reports || brokers == 0 && b.ID == s.ID
			brokers++
		}
	}
	return reports || brokers == 0 && s.Quorum != nil && s.Quorum().State == raft.Leader, brokers
}

// sickBrokers emits the controller's verdicts. Every node does, because a sick one may not answer.
func (s *scrape) sickBrokers(img *metadata.Image) {
	const name, help = "ottla_broker_sick", "1 for a broker that the controller holds to be sick."
	if img.Broker(s.ID).Sickness().Cause == metadata.Healthy {
		s.gauge(name, help, 0, "broker", strconv.Itoa(int(s.ID)), "cause", metadata.Healthy.String())
	}
	demoted := 0
	for b, sickness := range img.SickBrokers() {
		s.gauge(name, help, 1, "broker", strconv.Itoa(int(b.ID)), "cause", sickness.Cause.String())
		if sickness.Demoted {
			demoted++
		}
	}
	s.gauge("ottla_brokers_demoted", "Sick brokers that are kept out of the in-sync replicas.", float64(demoted))
}

func boolValue(b bool) float64 {
	if b {
		return 1
	}
	return 0
}
