package budget

import (
	"slices"
	"testing"
)

func TestMatchInvertsKey(t *testing.T) {
	values := []string{"a", "a/b", "%2F", "100%", "x-end", "ä:@"}
	for _, text := range []string{"{key}", "u/{user}-end", "{org}/{team}", "o:{org}:t/{team}-end"} {
		template, err := ParseTemplate(text)
		if err != nil {
			t.Fatal(err)
		}
		for i := range len(values) * len(values) {
			picked, chosen := [2]string{values[i/len(values)], values[i%len(values)]}, map[string]string{}
			for j, name := range template.Labels() {
				chosen[name] = picked[j]
			}
			want := LabelsOf(chosen)
			key, err := template.Key(want)
			if got, ok := template.Match(key); err != nil || !ok || !slices.Equal(got, want) {
				t.Errorf("%s of %q: got %v, %v, want %v", text, key, got, err, want)
			}
		}
	}
}

func TestMatchRejectsForeignKeys(t *testing.T) {
	template, err := ParseTemplate("o:{org}/{team}-end")
	if err != nil {
		t.Fatal(err)
	}
	for _, key := range []string{"", "o:a", "o:a/", "a/b-end", "o:/b-end", "o:a/b/c-end",
		"o:a/%41-end", "o:a/%-end", "o:a/b-END"} {
		if got, ok := template.Match(key); ok {
			t.Errorf("%q: got %v, want no match", key, got)
		}
	}
}
