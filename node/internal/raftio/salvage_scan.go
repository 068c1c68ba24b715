package raftio

import (
	"encoding/binary"
	"errors"
	"fmt"
	"os"

	"github.com/hashicorp/go-msgpack/v2/codec"
	"github.com/hashicorp/raft"
	raftwal "github.com/hashicorp/raft-wal"
	"github.com/hashicorp/raft-wal/types"
)

// collectWAL collects the entries of all segments, listed in the metadata or not.
func (s *salvage) collectWAL() error {
	for _, name := range segmentFiles(s.path(walDir)) {
		info, path := types.SegmentInfo{Codec: raftwal.CodecBinaryV1}, s.path(walDir, name)
		if _, err := fmt.Sscanf(name, "%d-%x"+segmentSuffix, &info.BaseIndex, &info.ID); err != nil {
			continue // raft-wal has not written it
		}
		if err := s.collectSegment(path, info); err != nil {
			return damaged(path, err)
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
		return s.add(index, entry)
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

// collectBolt collects the entries of all leaf pages of boltFile, reachable or not. bbolt reuses
// pages while the file is copied, so the copy's tree may be broken. But the pages of all entries
// except the newest stay in place, and each entry has its own checksum.
func (s *salvage) collectBolt() error {
	path := s.path(boltFile)
	corrupt := map[uint64]error{}
	err := scanBoltLeaves(path, func(e boltElement) {
		if e.flags != 0 || len(e.key) != 8 {
			return
		}
		index, entry := binary.BigEndian.Uint64(e.key), &raft.Log{}
		err := codec.NewDecoderBytes(e.value, &codec.MsgpackHandle{}).Decode(entry)
		if err != nil {
			corrupt[index] = fmt.Errorf("entry %d: %w", index, err)
		} else if err = s.add(index, entry); err != nil {
			corrupt[index] = err
		}
	})
	if err != nil {
		return damaged(path, err)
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
