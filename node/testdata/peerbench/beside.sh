#!/usr/bin/env bash
# Measures clatter, etcd, dragonboat and, for durable queues, NATS JetStream in interleaved
# rounds, all in process, each with fsync on and three members: ./beside.sh HARNESS ROUNDS OUT.jsonl
#
# HARNESS is a checkout of the harness, a module named peerbench with packages bench and
# peers; it is copied and not changed. Every line of OUT is one measurement, with the
# share of the machine that others used meanwhile; the report prints medians.
set -euo pipefail
harness=$(realpath "$1") rounds=$2 out=$(realpath -m "$3")
here=$(dirname "$(realpath "$0")")
tree=$(realpath "$here/../../..")
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
cp -r "$harness/." "$work"
cp "$here/clatter.go" "$work/peers/"
cd "$work"
export GOFLAGS=-mod=mod
go mod edit -require github.com/clatter-go/clatter@v0.0.0 -replace "github.com/clatter-go/clatter=$tree"
go build -o bin/peerbench .
for round in $(seq "$rounds"); do
	for peer in clatter etcd-embed dragonboat nats-sync; do
		workloads=ABCDGH # each does what it can
		[ "$peer" = nats-sync ] && workloads=H
		bin/peerbench run -peer "$peer" -round "$round" -workloads "$workloads" -dur 2s -out "$out" || echo "$peer: round $round failed"
	done
done
[ -f "$out" ] && bin/peerbench report -out "$out" -json report.json
