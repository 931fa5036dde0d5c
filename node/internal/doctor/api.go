package doctor

import "github.com/clatter-go/clatter/node/internal/operator"

// checkAPI reports what has recently gone wrong for callers of the nodes' APIs.
func (e *examination) checkAPI() {
	for _, v := range e.views {
		for _, p := range v.API {
			switch p.Kind {
			case operator.APIUnauthenticated:
				e.report(Note, "api_unauthenticated", "If the caller is yours, check its token or certificate.",
					"The API of %s refuses callers that it cannot check (%d so far). The last was %s.", v.name, p.Total, p.Last)
			case operator.APILimit:
				e.report(Warning, "api_limit",
					"Check that the caller closes its sessions, and reads or closes its watches. "+
						"Then raise --api-max-requests, --api-max-streams or --api-max-sessions.",
					"The API of %s refuses calls beyond a caller's limit (%d so far). The last was from %s.", v.name, p.Total, p.Last)
			case operator.APIExpired:
				e.report(Warning, "api_expired",
					"Check whether the caller has crashed, or reaches the agents through a load balancer. "+
						"If not, let it renew from another thread, or give its session a longer TTL.",
					"API callers of %s have stopped renewing sessions that were in use (%d so far). The last was %s.", v.name, p.Total, p.Last)
			}
		}
	}
}
