package core

// decoder turns deliveries into jobs. It has no mutable state.
type decoder struct{ settings *settings }

// decode parses the body, applies defaults and copies in the counts that the driver keeps.
func (c *decoder) decode(d *Delivery) (*Job, error) {
	job, err := c.parse(d.Body)
	if err != nil {
		return nil, err
	}
	if job.ID == "" {
		job.ID = c.idOf(d)
	}
	if job.MaxAttempts == 0 {
		job.MaxAttempts = c.settings.policy.MaxAttempts(job.Type)
	}
	if d.Attempt > 0 {
		job.Attempt = d.Attempt
	}
	if d.Deferred > 0 {
		job.Meta.setCount("deferred", d.Deferred)
	}
	if d.Crashes > 0 {
		job.Meta.setCount("crashes", d.Crashes)
	}
	return job, nil
}

func (c *decoder) parse(body []byte) (*Job, error) {
	if c.settings.DefaultJobType == "" {
		return c.settings.Format.Decode(body)
	}
	job, _, err := Wrap(body, c.settings.DefaultJobType)
	return job, err
}

// idOf returns the job ID for a delivery whose body has none.
func (c *decoder) idOf(d *Delivery) string {
	if d.ID != "" {
		return d.ID
	}
	if native, ok := d.Native.(Identifier); ok {
		return native.JobID()
	}
	return DeriveID(c.settings.Binding.Queue, d.Body)
}
