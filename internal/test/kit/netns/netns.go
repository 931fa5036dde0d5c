// Package netns runs a test in a network namespace of its own, so that multicast and
// other traffic that is not addressed to loopback cannot leave the test. Only tests import it.
package netns

import "net/netip"

// Addr is the only address of the namespace besides loopback. It is from the range that
// RFC 5737 reserves for documentation. Multicast is sent from it and is heard in the namespace.
var Addr = netip.MustParseAddr("192.0.2.1")

// skipReason begins the message of every skip.
const skipReason = "this test runs only in a network namespace of its own"
