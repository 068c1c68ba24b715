// Package spelling finds the name that was meant by one that does not exist.
package spelling

import "strings"

// maxLen bounds the words that are compared, in bytes: the time grows with its square.
const maxLen = 128

// Nearest returns the one of names that word is most likely meant to be: it differs in case, in the
// signs between its parts, or in one or two letters. It returns "" if there is none.
func Nearest(word string, names []string) string {
	if word == "" || len(word) > maxLen {
		return ""
	}
	word = plain(word)
	best, least := "", 1+min(2, len(word)/3) // two letters of a short word make another one
	for _, name := range names {
		if len(name) > maxLen {
			continue
		}
		if d := distance(word, plain(name), least); d < least {
			best, least = name, d
		}
	}
	return best
}

// plain returns a name without what people mix up.
func plain(name string) string {
	return strings.NewReplacer("_", "", "-", "", " ", "").Replace(strings.ToLower(name))
}

// distance returns how many letters have to be added, left out, replaced or swapped with the next
// one to make b of a. It returns most if that is as many or more.
func distance(a, b string, most int) int {
	if max(len(a)-len(b), len(b)-len(a)) >= most {
		return most
	}
	before, above, row := make([]int, len(b)+1), make([]int, len(b)+1), make([]int, len(b)+1)
	for j := range above {
		above[j] = j
	}
	for i := range len(a) {
		row[0] = i + 1
		for j := range len(b) {
			replaced := above[j]
			if a[i] != b[j] {
				replaced++
			}
			row[j+1] = min(replaced, above[j+1]+1, row[j]+1)
			if i > 0 && j > 0 && a[i] == b[j-1] && a[i-1] == b[j] {
				row[j+1] = min(row[j+1], before[j-1]+1)
			}
		}
		before, above, row = above, row, before
	}
	return min(above[len(b)], most)
}
