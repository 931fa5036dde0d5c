package placement

// Hash is FNV-1a followed by the finalizer of SplitMix64. Stored plans and the shard of every key
// depend on it, so it must never change.
func Hash(s string) uint64 {
	h := uint64(14695981039346656037)
	for i := range len(s) {
		h = (h ^ uint64(s[i])) * 1099511628211
	}
	return mix(h)
}

func mix(h uint64) uint64 {
	h = (h ^ h>>30) * 0xbf58476d1ce4e5b9
	h = (h ^ h>>27) * 0x94d049bb133111eb
	return h ^ h>>31
}

// Index returns the shard of a key, from 0 to count-1, by jump consistent hashing in integers.
// When the count grows, a key stays where it is or goes to one of the added shards.
func Index(key string, count int) int {
	for index, h := uint64(0), Hash(key); ; h = mix(h + 0x9e3779b97f4a7c15) {
		next := (index + 1) << 32 / (h>>32 + 1)
		if next >= uint64(count) {
			return int(index)
		}
		index = next
	}
}

// Disjoint returns n such that the shards below n, of a group with count shards, share no key with
// the shard index of a group with other shards. The one with that same index is not considered.
func Disjoint(count, index, other int) int {
	if index >= count {
		return 0
	}
	return min(count, other)
}
