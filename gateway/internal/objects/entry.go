package objects

import (
	"cmp"
	"crypto/sha256"
	"encoding/binary"
	"encoding/json"
	"strings"
	"time"
)

// entry is a provider's description of an object, in a list or in the response that creates it.
type entry struct {
	ID     string `json:"id"`
	Name   string `json:"name"`
	JobARN string `json:"jobArn"`

	CreatedAt  unixTime `json:"created_at"`
	Created    unixTime `json:"created"`
	CreateTime unixTime `json:"createTime"`
	SubmitTime unixTime `json:"submitTime"`
	Metadata   struct {
		CreateTime unixTime `json:"createTime"`
	} `json:"metadata"`

	Purpose      string `json:"purpose"`
	Filename     string `json:"filename"`
	OutputFileID string `json:"output_file_id"`
	ErrorFileID  string `json:"error_file_id"`

	// File and Files are the results of an upload.
	File  *entry  `json:"file"`
	Files []entry `json:"files"`
}

func parseEntry(text []byte) (e entry) {
	_ = json.Unmarshal(text, &e) // a field of another type stays empty
	return e
}

// id returns the provider's ID, or "". An entry with an ID field may have a name of the caller's.
func (e *entry) id() string {
	name := cmp.Or(e.ID, e.JobARN, e.Name)
	return name[strings.LastIndexByte(name, '/')+1:]
}

// createdBefore reports whether the object is known to be older than a Unix time.
func (e *entry) createdBefore(unix int64) bool {
	at := cmp.Or(e.CreatedAt, e.Created, e.CreateTime, e.SubmitTime)
	if e.ID == "" { // an operation of Google; elsewhere the caller writes the metadata
		at = cmp.Or(at, e.Metadata.CreateTime)
	}
	return at > 0 && int64(at) < unix
}

func (e *entry) isBatchOutput() bool { return e.Purpose == "batch_output" }

// batchID returns the ID of the batch job that wrote a file, or "".
func (e *entry) batchID() string {
	if m := batchFilename.FindStringSubmatch(e.Filename); m != nil && e.isBatchOutput() {
		return m[1]
	}
	return ""
}

// createdIDs returns the IDs of the objects that a response says were created.
func (e *entry) createdIDs() []string {
	if e.File != nil {
		return []string{e.File.id()}
	}
	ids := []string{e.id()}
	for i := range e.Files {
		ids = append(ids, e.Files[i].id())
	}
	return ids
}

// unixTime is a time in Unix seconds. Zero means unknown.
type unixTime int64

// UnmarshalJSON reads a number of seconds or an RFC 3339 string, and ignores anything else.
func (t *unixTime) UnmarshalJSON(text []byte) error {
	var seconds float64
	var at time.Time
	if json.Unmarshal(text, &seconds) == nil {
		*t = unixTime(seconds)
	} else if json.Unmarshal(text, &at) == nil {
		*t = unixTime(at.Unix())
	}
	return nil
}

// indexHash returns the nonzero hash of an ID or an owner. Clusters store it: never change it.
func indexHash(text string) uint64 {
	sum := sha256.Sum256([]byte(text))
	return max(1, binary.BigEndian.Uint64(sum[:]))
}
