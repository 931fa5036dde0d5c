// Package outcome declares the error types that calls to the cluster share, with their fields and
// methods. Package consensus has an alias for each, and the sentinels that they match, so a program
// does not need to import this package:
//
//	if denied, ok := errors.AsType[*consensus.DeniedError](err); ok {
//		log.Printf("%s may not %s %s", denied.Node, denied.Action, denied.Name)
//	}
//
// [Outcomes of a call] explains when each error occurs.
//
// [Outcomes of a call]: https://github.com/clatter-go/clatter/blob/main/docs/guarantees.md#outcomes-of-a-call
package outcome

// The name of this package is part of what %T prints for its errors, which traces record as error.type.
