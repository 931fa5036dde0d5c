package matrix

func init() {
	column(condition{name: "healthy", run: func(c *cell) {
		c.startAll()
		c.warmUp()
	}})
	column(condition{name: "200_names", run: func(c *cell) {
		c.startAll()
		c.addNames(200)
	}})
}
