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
	// acme has the events [1 2 3 4 5]; requests refused: 0
	// globex has the events [1 2 3 4 5]; requests refused: 1
	// initech has the events []; requests refused: 3
	// initech has the events [1 2 3 4 5]; requests refused: 3
}
