#!/bin/sh
# Replaces the outdated pods of app.yaml. Run it after "kubectl apply", in the current context's namespace.
#
# It uses evictions, which the PodDisruptionBudget refuses while another pod is down. If a new pod never
# becomes ready, interrupt it, apply a working manifest, and run it again.
set -eu
field() { kubectl get statefulset visits -o "jsonpath={$1}"; }

namespace=$(field .metadata.namespace)
kubectl wait statefulset visits --for "jsonpath={.status.observedGeneration}=$(field .metadata.generation)"
while :; do
	revision=$(field .status.updateRevision)
	outdated=$(kubectl get pods -l "app=visits,controller-revision-hash!=$revision" -o 'jsonpath={.items[*].metadata.name}')
	[ -n "$outdated" ] || break
	for pod in $outdated; do
		printf '{"apiVersion": "policy/v1", "kind": "Eviction", "metadata": {"name": "%s"}}' "$pod" |
			kubectl create --raw "/api/v1/namespaces/$namespace/pods/$pod/eviction" -f - >/dev/null || echo "$pod has to wait"
	done
	sleep 2
done
kubectl wait statefulset visits --timeout 10m --for "jsonpath={.status.readyReplicas}=$(field .spec.replicas)"
