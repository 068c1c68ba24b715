package gateway_test

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leased-io/leased/budget/access"
	"github.com/leased-io/leased/client/admin"
	"github.com/leased-io/leased/gateway"
)

// addKey gives a new key all permissions, creates it, and returns the header that sends it.
func (s *site) addKey(key access.VirtualKey, token string) string {
	s.t.Helper()
	key.Hash = access.HashToken(token)
	key.AllowFiles, key.AllowBatches, s.cfg.VirtualKeys = true, true, true
	err := s.client.Admin().CreateVirtualKeys(s.t.Context(), []access.VirtualKey{key}, nil)
	if err != nil {
		s.t.Fatal(err)
	}
	return "Authorization: Bearer " + token
}

func idOf(entry string) string { return strings.Split(entry, `"`)[3] }

// Any team could use an object that was older than the gateway, or whose index entry was lost.
func TestObjectsWithoutAnOwnerAreOnlyForLegacyTeams(t *testing.T) {
	for _, object := range storedObjects {
		inSite(t, func(_ *testing.T, s *site) {
			s.deploy("a", object.provider)
			red, blue := s.teamKey("ann", "red"), s.teamKey("eve", "blue")
			s.cfg.LegacyObjectTeams = []string{"red"}
			s.handle("a", respond(200, "{}"))
			s.start()
			for _, use := range object.uses {
				if !strings.Contains(use, "diagnostics") { // it may name any message, and loads none
					path, body, _ := strings.Cut(strings.ReplaceAll(use, "@", "7f3a"), " ")
					s.expect(200, "a", path, body, red)
					s.expect(404, "", path, body, blue)
				}
			}
		})
	}
}

func TestALostEntryHidesAnObject(t *testing.T) {
	inSite(t, func(t *testing.T, s *site) {
		a := s.listedAccount(listAPIs[0])
		a.add(time.Now().Add(-time.Hour))
		s.fleet.Stop()
		id := idOf(a.create(a.red))
		_ = s.Close(t.Context()) // with the entry in its queue
		s.fleet.Start()
		time.Sleep(time.Minute) //nolint:forbidigo // in a synctest bubble
		s.start()
		a.wantList(a.blue)
		s.expect(404, "", "/v1/files/file-raw1", "", a.blue)
		s.expect(200, "a", "/v1/files/"+id, "", a.red)
	})
}

func TestPlainIDsStayUsableByTheirOwner(t *testing.T) {
	inSite(t, func(t *testing.T, s *site) {
		a := s.listedAccount(listAPIs[1])
		a.addPlain("red")
		s.handle("a", respond(200, `{"id":"batch_raw0","output_file_id":"file-out"}`))
		job := a.request(a.red, "/v1/batches/batch_raw0", "")
		if idOf(job) != "batch_raw0" {
			t.Errorf("got %s, want the job's plain ID", job)
		}
		s.restart()
		for _, path := range []string{"/v1/batches/batch_raw0", "/v1/files/file-out/content",
			"/v1/files/file-" + encryptedPart.FindString(job) + "/content"} {
			s.expect(200, "a", path, "", a.red)
			s.expect(404, "", path, "", a.blue)
		}
	})
}

// Two organizations' teams of one name once shared their objects.
func TestOwnerIncludesTheLabelsBeforeTeam(t *testing.T) {
	inSite(t, func(_ *testing.T, s *site) {
		keyOf := func(org string) string {
			key, token := admin.NewVirtualKey(org)
			key.Labels = map[string]string{"org": org, "team": "data"}
			return s.addKey(key, token)
		}
		north := keyOf("north")
		s.cfg.LegacyObjectTeams = []string{"south/data"}
		a := s.listedAccount(listAPIs[0])
		old, earlier := a.add(time.Now().Add(-time.Hour)), a.create(north)
		s.cfg.Limits = []gateway.Limit{{Budget: s.put("all", "{org}/{team}", hourly("requests", 1e6))}}
		s.restart()
		own := a.create(north)
		a.wantList(north, own) // nothing proves which organization has created the earlier file
		s.expect(200, "a", "/v1/files/"+idOf(earlier), "", north)
		s.expect(404, "", "/v1/files/file-raw1", "", north)

		south := keyOf("south")
		a.wantList(south, old, earlier) // as a legacy team
		for _, id := range []string{idOf(own), "file-raw2"} {
			s.expect(404, "", "/v1/files/"+id, "", south)
		}

		s.cfg.Limits = nil
		s.restart()
		a.wantList(north, earlier, own)
		s.expect(200, "a", "/v1/files/"+idOf(own), "", north)
		s.expect(404, "", "/v1/files/"+idOf(own), "", south)
	})
}

// An organization once gained the earlier files of a team whose last key was revoked.
func TestNobodyInheritsFromADepartedTenant(t *testing.T) {
	inSite(t, func(t *testing.T, s *site) {
		northKey, northToken := admin.NewVirtualKey("north")
		southKey, southToken := admin.NewVirtualKey("south")
		northKey.Labels = map[string]string{"org": "north", "team": "data"}
		southKey.Labels = map[string]string{"org": "south", "team": "data"}
		north, south := s.addKey(northKey, northToken), s.addKey(southKey, southToken)
		a := s.listedAccount(listAPIs[0])
		a.create(south)
		if err := s.client.Admin().RevokeVirtualKeys(t.Context(), southKey.Hash); err != nil {
			t.Fatal(err)
		}
		s.cfg.Limits = []gateway.Limit{{Budget: s.put("all", "{org}/{team}", hourly("requests", 1e6))}}
		s.restart()
		a.wantList(north)
		s.expect(404, "", "/v1/files/file-raw0", "", north)
	})
}

func TestOnlyURLsOfProvidersAndTheGatewayNameObjects(t *testing.T) {
	inSite(t, func(_ *testing.T, s *site) {
		a := s.listedAccount(listAPIs[7])
		a.create(a.red)
		s.handle("a", respond(200, "{}"))
		const path, body = "/v1beta/models/m:generateContent", `{"fileUri":"https://%s/v1/files/raw0"}`
		s.expect(200, "a", path, fmt.Sprintf(body, "cdn.example.com/api"), a.blue)
		for _, host := range []string{"a", "generativelanguage.googleapis.com", "gw.example:8443"} {
			s.expect(404, "", path, fmt.Sprintf(body, host), a.blue, "X-Forwarded-Host: gw.example:8443")
		}
	})
}

// The objects of a key without labels once belonged to its name.
func TestAReusedKeyNameInheritsNothing(t *testing.T) {
	inSite(t, func(t *testing.T, s *site) {
		key, token := admin.NewVirtualKey("k")
		first := s.addKey(key, token)
		a := s.listedAccount(listAPIs[0])
		file := a.create(first)
		a.wantList(first, file)
		if err := s.client.Admin().RevokeVirtualKeys(t.Context(), key.Hash); err != nil {
			t.Fatal(err)
		}
		second := s.addKey(admin.NewVirtualKey("k"))
		a.wantList(second)
		s.expect(404, "", "/v1/files/"+idOf(file), "", second)
	})
}

// Earlier releases issued this ID to a key named k, under a secret of zeros.
func TestOnlyAnOldKeyOwnsTheObjectsOfItsName(t *testing.T) {
	const path = "/v1/files/zlsd0br704386c5wo05mmvqekwatwglly1tnbx"
	for _, isOld := range []bool{false, true} {
		inSite(t, func(t *testing.T, s *site) {
			restoreObjectSecret(t, s, make([]byte, access.ObjectSecretLen))
			key, token := admin.NewVirtualKey("k")
			status, hosts := 404, ""
			if isOld {
				token, status, hosts = admin.VirtualKeyPrefix+strings.Repeat("a", 52), 200, "a"
			}
			header := s.addKey(key, token)
			s.listedAccount(listAPIs[0])
			s.expect(status, hosts, path, "", header)
		})
	}
}

const formType = "Content-Type: multipart/form-data; boundary=b"

// uploadForm has the purpose after the file, as the SDK for Node sends it.
func uploadForm(purpose, file string) string {
	const part = "--b\r\nContent-Disposition: form-data; name="
	return part + `"file"; filename="a[{.jsonl"` + "\r\n\r\n" + file + "\r\n" +
		part + `"purpose"` + "\r\n\r\n" + purpose + "\r\n--b--\r\n"
}

// Long lines and escaped names once passed without a check.
func TestEveryLineOfAnInputFileIsChecked(t *testing.T) {
	inSite(t, func(t *testing.T, s *site) {
		a := s.listedAccount(listAPIs[0])
		id := idOf(a.create(a.red))
		s.handle("a", respond(200, `{"id":"file-in"}`))
		const line = `{"custom_id":"1","method":"POST","body":{"file_id":"@"}}` + "\n"
		for _, file := range []string{
			line, "\uFEFF " + line + "\r\n", strings.Repeat("{}\n", 50_000) + line,
			`{"body":{"input":"` + strings.Repeat("a", 9<<20) + `","file_id":"@"}}`,
			`{"\u0063ustom_id":"1","body":{"file\u005fid":"@"}}`,
		} {
			form := func(id string) string { return uploadForm("batch", strings.Replace(file, "@", id, 1)) }
			for _, foreign := range []string{id, "file-raw0", "file-old"} {
				s.expect(404, "", "/v1/files", form(foreign), a.blue, formType)
			}
			s.expect(200, "a", "/v1/files", form(id), a.red, formType)
			got := s.received[0].body
			if strings.ReplaceAll(got, " ", "") != strings.ReplaceAll(form("file-raw0"), " ", "") {
				t.Errorf("the provider got %.300q, want the provider's ID", got)
			}
		}
		for _, file := range []string{"garbage", "{}\n{\n}", "{}{}", "{}\n[]", "{'file_id':'a'}"} {
			s.expect(400, "", "/v1/files", uploadForm("batch", file), a.red, formType)
			s.expect(200, "a", "/v1/files", uploadForm("user_data", file), a.red, formType)
		}
		s.expect(400, "", "/v1/vector_stores", "{}", a.red, "Content-Encoding: gzip")
		s.expect(400, "", "/v1/containers", strings.Replace(uploadForm("", `{"file=5Fid":"a"}`),
			"\r\n", "\r\nContent-Transfer-Encoding: quoted-printable\r\n", 1), a.red, formType)
	})
}

func TestJobsAcceptOnlyParsedInputFiles(t *testing.T) {
	const (
		request = `{"key":"1","request":{"contents":[]}}`
		session = "/upload/v1beta/files?upload_id="
		whole   = "X-Goog-Upload-Command: upload, finalize"
	)
	for _, c := range []struct {
		provider, path, body string
		headers              []string
		status               int
	}{
		{"openai", "/v1/files", uploadForm("batch", "{}"), []string{formType}, 200},
		{"openai", "/v1/files", uploadForm("user_data", "{}"), []string{formType}, 400},
		{"openai", "/v1/uploads", `{"purpose":"batch"}`, nil, 400},
		{"gemini", session, request, []string{whole, "X-Goog-Upload-Offset: 0"}, 200},
		{"gemini", session, request, []string{whole, "X-Goog-Upload-Offset: 9"}, 400},
		{"gemini", session, "{\n}", []string{whole, "X-Goog-Upload-Offset: 0"}, 400},
	} {
		inSite(t, func(_ *testing.T, s *site) {
			s.deploy("a", c.provider)
			red, blue := s.teamKey("ann", "red"), s.teamKey("eve", "blue")
			path, job, file := "/v1/batches", `{"input_file_id":%q}`, `{"id":"file-1"}`
			if c.provider == "gemini" {
				path, job = "/v1beta/models/m:batchGenerateContent", `{"batch":{"inputConfig":{"fileName":%q}}}`
				file = `{"name":"files/a1"}`
			}
			s.handle("a", respond(200, file))
			s.start()
			if c.path == session {
				c.path += strings.TrimPrefix(idOf(s.expect(200, "a", session, "{}", red)), "files/")
			}
			job = fmt.Sprintf(job, idOf(s.expect(200, "a", c.path, c.body, append(c.headers, red)...)))
			synctest.Wait()
			s.restart()
			s.expect(404, "", path, job, blue)
			s.expect(c.status, map[int]string{200: "a"}[c.status], path, job, red)
		})
	}
}

// A file that was named like another team's object once gave its creator a valid ID for that.
func TestCallersCannotChooseAFilesName(t *testing.T) {
	const (
		upload  = "/upload/v1beta/files"
		named   = `{"file":{"name":"files/raw0"}}`
		related = "Content-Type: multipart/related; boundary=b"
	)
	form := func(description string) string {
		return "--b\r\n\r\n" + description + "\r\n--b\r\n\r\n" + named + "\r\n--b--"
	}
	inSite(t, func(t *testing.T, s *site) {
		a := s.listedAccount(listAPIs[8])
		cache := a.create(a.red)
		s.handle("a", respond(200, named))
		if resp, file := s.call(upload, named, a.blue); resp.StatusCode != 400 {
			id := encryptedPart.FindString(file)
			resp, _ = s.call("/v1beta/cachedContents/"+id, "", a.blue)
			t.Fatalf("got %s, and status %d for another team's cache by that ID", file, resp.StatusCode)
		}
		for _, body := range []string{
			`{"file":{"n\u0061me":"raw0"}}`, `{"file":{"name":"raw0","name":""}}`, `{"file":{"name":7}}`,
			`{"file":{"name":"raw0"},"file":{}}`, `{file:{'name':'raw0'}}`,
			strings.Repeat(" ", 70_000) + named,
		} {
			s.expect(400, "", upload, body, a.blue)
			s.expect(400, "", upload, body, a.blue, "Content-Type: image/png")
			s.expect(400, "", upload, form(body), a.blue, related)
			s.expect(400, "", "/v1/files", body, a.blue, "X-Leased-Deployment: a")
		}
		s.expect(400, "", upload+"?file.name=files/raw0", "{}", a.blue)
		s.expect(200, "a", "/v1beta/"+idOf(cache), "", a.red)

		s.handle("a", respond(200, `{"file":{"name":"files/new"}}`))
		s.expect(200, "a", upload, form(`{"file":{"displayName":"a"}}`), a.blue, related)
		file := s.expect(200, "a", upload, `{"file":{"displayName":"a","name":null}}`, a.blue)
		session := upload + "?upload_id=" + encryptedPart.FindString(file)
		s.expect(200, "a", session, named, a.blue, "X-Goog-Upload-Command: upload")
		s.expect(400, "", session, named, a.blue, "X-Goog-Upload-Command: start")
	})
}

// Google's parser accepts JSON in which the gateway saw no IDs.
func TestBodiesMustBeStandardJSON(t *testing.T) {
	inSite(t, func(_ *testing.T, s *site) {
		a := s.listedAccount(listAPIs[7])
		a.create(a.red)
		s.handle("a", respond(200, "{}"))
		for _, path := range []string{
			"/v1beta/models/m:generateContent", "/v1beta/fileSearchStores", // buffered, and not
		} {
			for _, body := range []string{
				`{'fileUri':'files/raw0'}`, `{fileUri:"files/raw0"}`, `{"file\Uri":"files/raw0"}`,
				`{"a":1,}`, `{"a":[1,]}`, `{"a":1`, `{} {}`, `{}]`, `/**/{}`, `fileUri=files/raw0`,
				`{"a":"` + strings.Repeat("a", 100<<10) + `",'b':1}`, strings.Repeat("[", 20_000),
				`{"fileUri":"files/raw0","fileUri":""}`, `{"a":{"fileUri":"","fileUri":"files/raw0"}}`,
			} {
				s.expect(400, "", path, body, a.blue)
			}
			s.expect(400, "", path, `{'a':1}`, a.blue, "Content-Type: audio/wav")
			s.expect(400, "", path, "{'a':'\r\n--b\r\n\r\n\r\n--b--\r\n'}", a.blue, formType)
			s.expect(403, "", path+"?$ct=application/x-protobuf", "a", a.blue, "Content-Type: audio/wav")
			s.expect(400, "", path, "a", a.blue, "Content-Type: audio/wav", "Content-Encoding: br")
			s.expect(200, "a", path, "RIFF", a.blue, "Content-Type: audio/wav")
			for _, body := range []string{
				`{"file\u0055ri":"files\/r\u0061w0"}`, ` {"a":1e999,"fileUri":"files/raw0"}` + "\n",
			} {
				s.expect(404, "", path, body, a.blue)
				s.expect(200, "a", path, body, a.red)
			}
		}
	})
}

func TestInvalidBodiesAreRejectedWithoutVirtualKeys(t *testing.T) {
	inSite(t, func(_ *testing.T, s *site) {
		s.deploy("a", "openai")
		s.start()
		for _, body := range []string{`{'model':'m'}`, `{"model":"m",}`, `{"model":"m","Model":"n"}`,
			`{"model":"m","reasoning":{"effort":"low","effort":"high"}}`} {
			s.expect(400, "", chat, body)
			s.expect(400, "", chat, body, "Content-Type: audio/wav")
		}
		s.expect(400, "", chat, ask("m"), "Content-Encoding: br")
		s.expect(400, "", "/v1/images/edits", modelForm("m", "n"), formType)
		s.expect(200, "a", chat, "RIFF", "Content-Type: audio/wav")
	})
}

// modelForm returns a form that names models, and whose file looks like such a field.
func modelForm(models ...string) string {
	const field = "Content-Disposition: form-data; name=\"model\"\r\n\r\n"
	form := "--b\r\nContent-Disposition: form-data; name=a; filename=a\r\n\r\n" + field + "fast\r\n"
	for _, model := range models {
		form += "--b\r\n" + field + model + "\r\n"
	}
	return form + "--b--\r\n"
}

// The search for a form's model once found text within a file.
func TestBufferedFormsAreRenamedAndDecrypted(t *testing.T) {
	inSite(t, func(t *testing.T, s *site) {
		s.deploy("a", "openai").Rename = map[string]string{"fast": "smaller"}
		key := s.teamKey("ann", "red")
		s.handle("a", respond(200, `{"id":"video_1"}`))
		s.start()
		id := idOf(s.expect(200, "a", "/v1/videos", modelForm("fast"), key, formType))
		const video = "--b\r\nContent-Disposition: form-data; name=video\r\n\r\n"
		s.expect(200, "a", "/v1/videos/edits", video+id+"\r\n"+modelForm("fast"), key, formType)
		if got, want := s.received[0].body, video+"video_1\r\n"+modelForm("smaller"); got != want {
			t.Errorf("the provider got %q, want %q", got, want)
		}
	})
}

// A response or its list of input items would repeat these IDs in encrypted form.
func TestItemsCannotHaveAProvidersID(t *testing.T) {
	inSite(t, func(_ *testing.T, s *site) {
		a := s.listedAccount(listAPIs[0])
		for _, member := range []string{
			`"input":[{"id":"msg_@","role":"user","content":"Hi"}]`,
			`"input":[{"id":"rs_@","type":"reasoning","encrypted_content":null}]`,
			`"prompt_cache_options":{"comparison_response_id":"resp_@"}`,
		} {
			body := `{"model":"m","prompt":{"id":"pmpt_` + strings.Repeat("0f", 25) + `"},` + member + "}"
			s.expect(404, "", "/v1/responses", strings.Replace(body, "@", strings.Repeat("0f", 25), 1),
				a.blue)
			s.expect(200, "a", "/v1/responses", strings.Replace(body, "@", strings.Repeat("0f", 16), 1),
				a.blue)
		}
	})
}
