package main

import (
	"fmt"
	"os"
)

func Example() {
	if err := run(os.Stdout); err != nil {
		fmt.Println(err)
	}
	// Output:
	// all are healthy: 100 calls answered by [a b c]
	// b fails its check: 100 calls answered by [a c]
	// c is drained: 100 calls answered by [a]
	// c stops and b recovers: 100 calls answered by [a b]
}
