package kafka

// A SummarizingBackend describes a topic without its Partitions, which Produce and Fetch do not
// need. Listing thousands of them whenever the metadata changes would hold up those requests.
type SummarizingBackend interface {
	Backend
	TopicSummary(name string) (TopicInfo, bool)
	TopicSummaryByID(id [16]byte) (TopicInfo, bool)
}

// summary returns a topic whose Partitions may be missing.
func (s *Server) summary(name string) (TopicInfo, bool) {
	if b, ok := s.backend.(SummarizingBackend); ok {
		return b.TopicSummary(name)
	}
	return s.backend.Topic(name)
}

func (s *Server) summaryByID(id [16]byte) (TopicInfo, bool) {
	if b, ok := s.backend.(SummarizingBackend); ok {
		return b.TopicSummaryByID(id)
	}
	return s.backend.TopicByID(id)
}
