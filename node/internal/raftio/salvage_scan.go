package raftio

import (
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"maps"
	"math"
	"os"
	"slices"

	"github.com/hashicorp/go-msgpack/v2/codec"
	"github.com/hashicorp/raft"
	raftwal "github.com/hashicorp/raft-wal"
	"github.com/hashicorp/raft-wal/types"
)

// collectWAL collects the entries of all segments, listed in the metadata or not, in the order of
// their creation. raft-wal overwrites entries by starting a segment at the first of them.
func (s *salvage) collectWAL() error {
	segments := map[types.SegmentInfo]string{}
	for _, name := range segmentFiles(s.path(walDir)) {
		info := types.SegmentInfo{Codec: raftwal.CodecBinaryV1}
		if _, err := fmt.Sscanf(name, "%d-%x"+segmentSuffix, &info.BaseIndex, &info.ID); err == nil {
			segments[info] = s.path(walDir, name)
		}
	}
	byID := func(a, b types.SegmentInfo) int { return cmp.Compare(a.ID, b.ID) }
	for _, info := range slices.SortedFunc(maps.Keys(segments), byID) {
		if err := s.collectSegment(segments[info], info); err != nil {
			return damaged(segments[info], err)
		}
	}
	return nil
}

func (s *salvage) collectSegment(path string, info types.SegmentInfo) error {
	file, err := os.Open(path)
	if err != nil {
		return err
	}
	defer file.Close()
	scan, err := scanSegment(file, info, func(index uint64, data []byte) error {
		entry := &raft.Log{}
		decode := func() error { return new(raftwal.BinaryCodec).Decode(data, entry) }
		if err := catchPanic(decode); err != nil {
			return fmt.Errorf("entry %d: %w", index, err)
		}
		if err := s.check(index, entry); err != nil {
			return err
		}
		if old := s.entries[index]; old != nil && old.Term != entry.Term {
			s.warnOfConflict(index, "the one in the later segment is used")
			s.truncate(index)
		}
		s.entries[index] = entry
		return nil
	})
	if err != nil {
		return err
	}
	if _, err = scanTornWrite(file, scan); errors.Is(err, errZeroedRange) {
		s.warnings = append(s.warnings, fmt.Sprintf("%s: %v", path, err))
		return nil
	}
	return err
}

// collectBolt collects the entries that boltFile's tree reaches, and fills the gaps from its other
// leaf pages. bbolt reuses pages while the file is copied, so the copy's tree may be broken. But
// the pages of all entries except the newest stay in place, and each entry has its own checksum.
func (s *salvage) collectBolt() error {
	path := s.path(boltFile)
	corrupt := map[uint64]error{}
	decode := func(key, value []byte) (index uint64, entry *raft.Log) {
		index, entry = binary.BigEndian.Uint64(key), &raft.Log{}
		if err := codec.NewDecoderBytes(value, &codec.MsgpackHandle{}).Decode(entry); err != nil {
			corrupt[index], entry = fmt.Errorf("entry %d: %w", index, err), nil
		} else if err = s.check(index, entry); err != nil {
			corrupt[index], entry = err, nil
		}
		return index, entry
	}
	var lastReachable uint64
	_, treeErr := checkBolt(path, func(bucket string, key, value []byte) error {
		if bucket == logsBucket && len(key) == 8 {
			index, entry := decode(key, value)
			s.entries[index], lastReachable = entry, index
		}
		return nil
	})
	reachable := maps.Clone(s.entries)
	conflict, ambiguous := uint64(math.MaxUint64), uint64(math.MaxUint64) // the lowest indexes
	err := scanBoltLeaves(path, func(e boltElement) {
		if e.flags != 0 || len(e.key) != 8 {
			return
		}
		switch index, entry := decode(e.key, e.value); {
		case entry == nil || index <= s.end.Index:
		case s.entries[index] == nil:
			s.entries[index] = entry
		case s.entries[index].Term == entry.Term:
		case reachable[index] != nil:
			conflict = min(conflict, index)
		default:
			ambiguous = min(ambiguous, index)
		}
	})
	if err != nil {
		return damaged(path, err)
	}
	if conflict < math.MaxUint64 {
		s.warnOfConflict(conflict, "the one in a freed page is not used")
	}
	if treeErr == nil || conflict < math.MaxUint64 {
		s.truncate(lastReachable + 1) // Raft may have deleted the later entries
	}
	if s.entries[ambiguous] != nil {
		s.warnOfConflict(ambiguous, "neither is used")
		s.truncate(ambiguous)
	}
	gap := s.end.Index + 1
	for range s.prefix {
		gap++
	}
	if s.boltIntact && s.entries[gap] == nil && (s.entries[gap+1] != nil || corrupt[gap+1] != nil) {
		return damaged(path, corrupt[gap])
	}
	return nil
}

// scanBoltLeaves calls visit for each element of each well-formed leaf page of a bbolt file, and of
// the buckets that are stored inline.
func scanBoltLeaves(path string, visit func(boltElement)) error {
	file, err := os.Open(path)
	if err != nil {
		return err
	}
	defer file.Close()
	info, err := file.Stat()
	if err != nil {
		return err
	}
	c := boltCheck{file: file}
	if _, err := c.readMetas(); err != nil {
		return err
	}
	size := int64(c.meta.PageSize)
	header, pages := make([]byte, boltPageHeaderLen), info.Size()/size
	for id := int64(2); id < pages; id++ {
		if _, err := file.ReadAt(header, id*size); err != nil {
			return err
		}
		count := 1 + int64(native.Uint32(header[12:]))
		if native.Uint64(header) != uint64(id) || native.Uint16(header[8:]) != boltLeafPage {
			continue
		}
		page := make([]byte, min(count, pages-id)*size)
		if _, err := file.ReadAt(page, id*size); err != nil {
			return err
		}
		elements, _, _ := parseBoltPage(page, boltRange{}) // none if the page is torn
		for _, e := range elements {
			visit(e)
			if e.flags == boltBucketFlag && len(e.value) > boltBucketHeaderLen {
				inline, _, _ := parseBoltPage(e.value[boltBucketHeaderLen:], boltRange{})
				for _, e := range inline {
					visit(e)
				}
			}
		}
	}
	return nil
}
