package gateway_test

import (
	"crypto/sha256"
	"encoding/base64"
	"encoding/binary"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leased-io/leased/budget/access"
	"github.com/leased-io/leased/client/admin"
	"github.com/leased-io/leased/client/admin/restorecheck"
	"github.com/leased-io/leased/gateway/internal/objects"
	"github.com/leased-io/leased/lease"
)

// restart replaces the gateway with one that has nothing cached.
func (s *site) restart() {
	_ = s.Close(s.t.Context())
	s.start()
}

func (s *site) deleteObject(path, key string) {
	s.t.Helper()
	r, _ := http.NewRequestWithContext(s.t.Context(), http.MethodDelete, s.url+path, nil)
	r.Header.Set("Authorization", strings.TrimPrefix(key, "Authorization: "))
	resp, err := s.via.RoundTrip(r)
	if err != nil {
		s.t.Fatal(err)
	}
	_ = resp.Body.Close()
}

// A webhook has the provider's ID, and the job that was read by it once kept that ID.
func TestWebhookIDFindsItsJob(t *testing.T) {
	const (
		background = `{"model":"m","background":true}`
		response   = `{"id":"job_1","status":"completed","usage":{"input_tokens":1,"output_tokens":1}}`
	)
	for _, job := range []struct{ path, request, event string }{
		{"/v1/batches", "{}", ""},
		{"/v1/videos", `{"model":"m"}`, ""},
		{"/v1/responses", background, ""},
		{"/v1/responses", background, `{"type":"response.completed","response":` + response + `}`},
	} {
		inSite(t, func(t *testing.T, s *site) {
			s.deployRoundRobin("openai")
			red, blue := s.teamKey("ann", "red"), s.teamKey("eve", "blue")
			s.handle("b", func(w http.ResponseWriter, r *http.Request) {
				if r.Method == http.MethodPost && job.event != "" {
					w.Header().Set("Content-Type", "text/event-stream")
					fmt.Fprintf(w, "data: %s\n\n", job.event)
				} else {
					respond(200, response)(w, r)
				}
			})
			s.start()
			_, created := s.call(job.path, job.request, red, "X-Leased-Deployment: b")
			s.restart()
			s.expect(404, "", job.path+"/job_1", "", blue)
			s.expect(404, "", "/v1/videos/job_1/remix", "{}", blue)
			got := s.expect(200, "b", job.path+"/job_1", "", red)
			if !strings.Contains(created, got) || strings.Contains(got, "job_1") {
				t.Errorf("%s: got %s, want the ID in %s", job.path, got, created)
			}
		})
	}
}

// The IDs of older objects were once encrypted in every response whose request did not name them.
func TestReferencesHaveTheObjectsOwnID(t *testing.T) {
	inSite(t, func(t *testing.T, s *site) {
		s.deployRoundRobin("openai")
		red := s.teamKey("ann", "red")
		s.cfg.LegacyObjectTeams = []string{"*"}
		s.handle("a", respond(200, `{"id":"file-new"}`))
		s.start()
		id := "file-" + encryptedPart.FindString(s.expect(200, "a", "/v1/files", "{}", red))
		const response = `{"id":"resp_2","previous_response_id":"resp_old",` +
			`"annotations":[{"file_id":"file-old"},{"file_id":"file-new"}]}`
		s.handle("b", respond(200, response))
		created := s.expect(200, "b", "/v1/responses", `{"model":"m","previous_response_id":"resp_old"}`,
			red, "X-Leased-Deployment: b")
		next := "resp_" + encryptedPart.FindString(created)
		want := strings.NewReplacer("resp_2", next, "file-new", id).Replace(response)
		if created != want {
			t.Errorf("got %s, want %s", created, want)
		}
	})
}

// Programs delete a batch job's input file, and a vector store may still list a deleted file.
func TestDeletedFilesKeepTheirIDs(t *testing.T) {
	inSite(t, func(t *testing.T, s *site) {
		a := s.listedAccount(listAPIs[0])
		id := "file-" + encryptedPart.FindString(a.create(a.red))
		s.handle("a", respond(200, `{"id":"batch_1","input_file_id":"file-raw0"}`))
		batch := "/v1/batches/batch_" + encryptedPart.FindString(a.request(a.red, "/v1/batches", "{}"))
		s.deleteObject("/v1/files/"+id, a.red)
		s.restart()
		if got := a.request(a.red, batch, ""); !strings.Contains(got, id) {
			t.Errorf("got %s, want the input file %s", got, id)
		}
	})
}

func indexHash(text string) uint64 {
	sum := sha256.Sum256([]byte(text))
	return binary.BigEndian.Uint64(sum[:])
}

// addPlain adds an object as release 0.5.0 has recorded it with "object_ids: plain".
func (a *listedAccount) addPlain(team string) string {
	a.t.Helper()
	entry := a.add(time.Now())
	id := idOf(entry)
	err := a.client.Admin().SetObjectOwners(a.t.Context(), []access.ObjectOwner{{
		Object: indexHash(id[strings.LastIndexByte(id, '/')+1:]), Owner: indexHash("team "+team) << 1,
		Home: 1<<31 | uint32(objects.HomeOf("a"))}})
	if err != nil {
		a.t.Fatal(err)
	}
	return entry
}

func TestDeletionFreesThePlainObjectsEntry(t *testing.T) {
	inSite(t, func(t *testing.T, s *site) {
		a := s.listedAccount(listAPIs[0])
		a.addPlain("red")
		s.deleteObject("/v1/files/file-raw0", a.red)
		found, err := s.client.Admin().FindObjectOwners(t.Context(), []uint64{indexHash("file-raw0")})
		if err != nil || len(found.Owners) > 0 {
			t.Errorf("got owners %v and error %v after the deletion, want none", found.Owners, err)
		}
	})
}

// Legacy teams can read a vector store without an owner, but not the files that others have added.
func TestReferencesGiveNoAccessToOtherTeamsFiles(t *testing.T) {
	inSite(t, func(_ *testing.T, s *site) {
		s.cfg.LegacyObjectTeams = []string{"*"}
		a := s.listedAccount(listAPIs[0])
		a.create(a.red)
		s.handle("a", respond(200, `{"file_id":"file-raw0"}`))
		found := a.request(a.blue, "/v1/vector_stores/vs_old/search", "{}")
		s.expect(404, "", "/v1/files/"+strings.Split(found, `"`)[3]+"/content", "", a.blue)
	})
}

// The gateway once checked only the start of a body that it does not buffer.
func TestRawIDsAreCheckedThroughoutLargeBodies(t *testing.T) {
	inSite(t, func(t *testing.T, s *site) {
		s.deployRoundRobin("openai")
		red, blue := s.teamKey("ann", "red"), s.teamKey("eve", "blue")
		s.cfg.Routes[0].RoundRobin = false
		s.handle("a", respond(200, `{"id":"file-1"}`))
		s.start()
		s.expect(200, "a", "/v1/files", "{}", red)
		s.handle("a", respond(200, "{}"))
		document := `{"name":"` + strings.Repeat("a", 100<<10) + `","file_ids":["file-1"]}`
		for _, path := range []string{"/v1/vector_stores", "/v1/containers"} {
			if resp, text := s.call(path, document, blue); resp.StatusCode != 404 {
				t.Errorf("%s: another team got %d %s, want 404", path, resp.StatusCode, text)
			}
			synctest.Wait()
			s.expect(200, "a", "/v1/responses", ask("m"), red) // a is not in a cooldown
			s.expect(200, "a", path, document, red)
		}
	})
}

// A list that is filtered by its ID has the output of a tool, even if the index does not.
func TestListsFilteredByID(t *testing.T) {
	inSite(t, func(t *testing.T, s *site) {
		a := s.listedAccount(listAPIs[6])
		a.create(a.blue)
		s.handle("a", respond(200, `{"content":[{"file_id":"file_output"}]}`))
		id := strings.Split(a.request(a.red, "/v1/messages",
			`{"model":"m","tools":[{"name":"code_execution"}]}`), `"`)[5]
		synctest.Wait()
		s.handle("a", respond(200,
			`{"data":[{"id":"file_raw0"},{"id":"file_output"},{"id":"file_other"}]}`))
		want := `{"data":[{"id":"` + id + `"}]}` + "\n"
		for _, query := range []string{"ids%5B%5D=file_raw0&ids%5B%5D=", "ids=file_other%2C"} {
			if got := a.request(a.red, "/v1/files?"+query+id, ""); got != want {
				t.Errorf("%s: got %s, want %s", query, got, want)
			}
		}
	})
}

// The binary of release 0.4.0 issued these IDs to team red for deployment a, under this secret.
func TestIDsOf040(t *testing.T) {
	const (
		file     = "file-zlsd0lgi6vp9j9zfc3327tmgcfzmvm"
		response = "resp_zlsd0stcp5yo2gj7pyr7z75zx3ivsp"
	)
	secret, _ := base64.StdEncoding.DecodeString("E+3zu59VZxul4lINKGX8hLHb2Cnmit3T72CnEl0+mOw=")
	inSite(t, func(t *testing.T, s *site) {
		s.deploy("a", "openai")
		restoreObjectSecret(t, s, secret)
		red := s.teamKey("ann", "red")
		s.start()
		for _, c := range []struct{ path, providerID, id string }{
			{"/v1/files/", "file-1", file}, {"/v1/responses/", "resp_1", response},
		} {
			s.handle("a", respond(200, fmt.Sprintf(`{"id":%q}`, c.providerID)))
			if got := s.expect(200, "a", c.path+c.id, "", red); !strings.Contains(got, c.id) {
				t.Errorf("got %s, want the ID %s", got, c.id)
			}
		}
	})
}

// The failure of a thread's account once hid the error on which the SDK resends the conversation.
func TestThreadsFailOver(t *testing.T) {
	const (
		start   = `data: {"type":"message_start","message":{"id":"msg_1"}}` + "\n\n"
		missing = `{"error":{"details":{"error_code":"thread_not_found"}}}`
	)
	inSite(t, func(t *testing.T, s *site) {
		s.deployRoundRobin("anthropic")
		red, atB := s.teamKey("ann", "red"), "X-Leased-Deployment: b"
		s.handle("a", respond(404, missing))
		s.handle("b", func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Content-Type", "text/event-stream")
			fmt.Fprint(w, start)
		})
		s.start()
		ordinary := `{"model":"m","tools":[{"name":"code_execution","properties":{"thread":{}}}]}`
		if got := s.expect(200, "b", "/v1/messages", ordinary, red, atB); got != start {
			t.Errorf("got %s for a message without a thread, want it unchanged", got)
		}
		id := encryptedPart.FindString(s.expect(200, "b", "/v1/messages",
			`{"model":"m","thread":{"type":"create"}}`, red, atB))
		next := `{"model":"m","thread":{"type":"continue","previous_message_id":"msg_` + id + `"}}`
		s.handle("b", respond(400,
			`{"error":{"message":"msg_1","details":{"error_code":"thread_fingerprint_mismatch"}}}`))
		s.expect(400, "b", "/v1/messages", next, red)
		s.handle("b", respond(529, "{}"))
		if got := s.expect(404, "b a", "/v1/messages", next, red); got != missing {
			t.Errorf("got %s, want %s", got, missing)
		}
		s.handle("a", respond(404, `{"error":{"message":"No such model."}}`))
		s.expect(529, "a b", "/v1/messages", next, red)
	})
}

// restoreObjectSecret restores a backup of an earlier release that has only a secret.
func restoreObjectSecret(t *testing.T, s *site, secret access.ObjectSecret) {
	t.Helper()
	b, _, err := restorecheck.Convert(t.Context(), admin.Backup{
		DriftPPM: lease.DefaultMaxClockDriftPPM, ObjectSecrets: []access.ObjectSecret{secret}})
	if err == nil {
		_, err = s.client.Admin().Restore(t.Context(), b, nil)
	}
	if err != nil {
		t.Fatal(err)
	}
}
