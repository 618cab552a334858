package handlers

import (
	"ottla/controller/image"
	"ottla/internal/ingest"
)

// walkReplicas answers the partitions of one topic in order: allowed, then known, then whatever call finds.
func walkReplicas[In, Out any](topic *image.Topic, allowed bool, in []In, index func(*In) int32,
	call func(*In) (Out, error), fail func(*In, error) Out) []Out {
	out := make([]Out, 0, len(in))
	for i := range in {
		var answer Out
		err := checkVisible(topic, allowed, index(&in[i]))
		if err == nil {
			answer, err = call(&in[i])
		}
		if err != nil {
			answer = fail(&in[i], ingest.DeletedMeanwhile(err))
		}
		out = append(out, answer)
	}
	return out
}
