package cow

// HashSpace is the number of distinct hashes.
const HashSpace = 1 << 32

// AppendRange appends the keys whose hash is in from..to-1, in any order. Unlike row numbers,
// hashes are equal on all replicas, so a replicated task can visit the keys in steps. It reads only
// the shards of that range.
func (k *Keys) AppendRange(keys []string, from, to uint64) []string {
	for i := range k.shards {
		if width := HashSpace / uint64(len(k.shards)); to <= uint64(i)*width ||
			uint64(i+1)*width <= from {
			continue
		}
		for _, s := range k.shards[i].slots {
			if s.row != 0 && from <= uint64(s.hash) && uint64(s.hash) < to {
				keys = append(keys, k.Get(int(s.row-1)))
			}
		}
	}
	for key := range k.overflow {
		if h := uint64(HashOf(key)); from <= h && h < to {
			keys = append(keys, key)
		}
	}
	return keys
}
