package handlers

// supersededMeanwhile is CheckSuperseded for a batch that has waited for its replicas, which can take longer
// than a restore waits for the old cluster's last acknowledgements.
func (p *produceCall) supersededMeanwhile(wait *produceWait) error {
	if p.h.Storage == nil || !p.h.Storage.Superseded() {
		return nil
	}
	img := p.h.Controller.Image()
	t := img.TopicByID(wait.partition.ID)
	if t == nil {
		return nil
	}
	return CheckSuperseded(p.h.Storage, img, t.Name)
}
