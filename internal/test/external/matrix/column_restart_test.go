package matrix

func init() {
	column(condition{name: "rolling_restart", allVote: true, run: func(c *cell) {
		c.startAll()
		c.lead(c.a)
		c.warmUp()
		for _, h := range c.home() {
			c.restart(h)
		}
	}})
}
