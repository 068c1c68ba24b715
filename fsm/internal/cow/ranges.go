package cow

// HashSpace is the number of distinct hashes.
const HashSpace = 1 << 32

// AppendRows appends the rows of the keys whose hash is in from..to-1, in any order. Unlike row
// numbers, hashes are equal on all replicas, so a replicated task can visit the keys in steps. It
// reads only the shards of that range.
func (k *Keys) AppendRows(rows []int32, from, to uint64) []int32 {
	for i := range k.shards {
		if width := HashSpace / uint64(len(k.shards)); to <= uint64(i)*width ||
			uint64(i+1)*width <= from {
			continue
		}
		for _, s := range k.shards[i].slots {
			if uint64(s.hash)-from < to-from && s.row != 0 {
				rows = append(rows, s.row-1)
			}
		}
	}
	for key, row := range k.overflow {
		if h := uint64(HashOf(key)); from <= h && h < to {
			rows = append(rows, row)
		}
	}
	return rows
}
