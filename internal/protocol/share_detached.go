package protocol

// DetachedEpoch is Ottla's session epoch for a ShareFetch or ShareAcknowledge that belongs to no
// session. The locks of such a fetch outlast its connection. Its member id is a secret: whoever
// knows it can acknowledge the records, over any connection.
//
// Rejected: a tagged field. Apache Kafka would ignore it, and lock records
// for a session. It refuses this epoch with SHARE_SESSION_NOT_FOUND.
const DetachedEpoch = -10_078

// GiveBack is a type of acknowledgement that needs DetachedEpoch. It undoes a delivery that has
// reached no application.
const GiveBack int8 = 5
