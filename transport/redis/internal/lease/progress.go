package lease

import "github.com/goconsumer/consumer/core"

var _ core.ProgressKeeper = (*Delivery)(nil)

// KeepProgress implements core.ProgressKeeper. Release counts no crash, so the next run would not look for a checkpoint.
func (d *Delivery) KeepProgress(body func() []byte) {
	c := d.Owner
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.progress == nil {
		c.progress = map[*Delivery]func() []byte{}
	}
	c.progress[d] = body
}

// ForgetProgress is for a delivery that has left the processing list.
func (d *Delivery) ForgetProgress() {
	c := d.Owner
	c.mu.Lock()
	defer c.mu.Unlock()
	delete(c.progress, d)
}

// TakeProgress returns the arguments of KeepProgress for the deliveries that are not settled.
func (c *Consumer) TakeProgress() map[*Delivery]func() []byte {
	c.mu.Lock()
	defer c.mu.Unlock()
	progress := c.progress
	c.progress = nil
	return progress
}
