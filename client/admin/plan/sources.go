package plan

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client/admin"
	"github.com/leased-io/leased/internal/budgetfile"
	"github.com/leased-io/leased/internal/documents"
)

// WriteOf returns what the files say about one of their budgets, without a source.
func WriteOf(files *budgetfile.Parsed, b budget.Budget) documents.Write {
	w := documents.Write{Budget: b, Keys: files.Keys[b.Name], Fields: files.KeyFields[b.Name]}
	start := files.Place(b.Name, &budget.FieldError{})
	for _, d := range [...]struct {
		field, setting string
		isDefault      bool
	}{
		{"mode", "mode", b.Mode == budget.ModeLeased},
		{"degraded", "degraded", b.Degraded == budget.DegradedClosed},
		{"keyed", documents.KeyTemplate, !b.Keyed},
	} {
		// An omitted field has the position of its budget.
		at := files.Place(b.Name, &budget.FieldError{Field: d.field})
		if d.isDefault && (at.Line != start.Line || at.Column != start.Column) {
			w.Defaults = append(w.Defaults, d.setting)
		}
	}
	return w
}

// writes returns the write of each budget of the files.
func (o Options) writes(files *budgetfile.Parsed) []documents.Write {
	writes, sources := make([]documents.Write, len(files.Budgets)), map[string]documents.Source{}
	for i, b := range files.Budgets {
		w := WriteOf(files, b)
		if w.Source = o.Sources[b.Name]; o.Sources == nil {
			file := files.Place(b.Name, &budget.FieldError{}).File
			if sources[file].Kind == "" {
				sources[file] = o.sourceOf(file)
			}
			w.Source, w.Renew = sources[file], true
		}
		isInScope := len(o.Scope) == 0 || o.Scope.Includes(b.Name)
		w.Prune, w.PruneKeys, w.Unblock = o.Prune && isInScope, o.PruneKeys && isInScope, o.Unblock
		writes[i] = w
	}
	return writes
}

// sourceOf returns the source of a file that is applied. A pipeline's checkout has another
// directory in each run, so the default name is the file's base name.
func (o Options) sourceOf(file string) documents.Source {
	s := documents.Source{Kind: documents.Apply, Name: o.Source, Named: o.Source != ""}
	if file != "-" && file != "" {
		s.Name = cmp.Or(s.Name, documents.ValidName(filepath.Base(file)))
		s.Path = documents.ValidName(stablePath(file))
	}
	return s
}

// repositoryEnd separates a git repository from a path in it, as in "acme/shop//budgets.yaml".
const repositoryEnd = "//"

// originURL matches the last two parts of a remote's URL, which do not depend on the protocol.
var originURL = regexp.MustCompile(
	`(?m)^\[remote "origin"\]\s+url = \S*?([^/:\s]+/[^/\s]+?)(?:\.git)?/?\s*$`)

// stablePath returns where a file is, in a form that is the same in all checkouts of a repository
// that has a remote. Any other result is an absolute path.
func stablePath(file string) string {
	file, _ = filepath.Abs(file) // it fails only without a working directory
	for dir := filepath.Dir(file); dir != filepath.Dir(dir); dir = filepath.Dir(dir) {
		if _, err := os.Stat(filepath.Join(dir, ".git")); err != nil {
			continue
		}
		repository, within := filepath.ToSlash(dir), filepath.ToSlash(file[len(dir)+1:])
		config, _ := os.ReadFile(filepath.Join(dir, ".git", "config")) // a worktree has none
		if match := originURL.FindSubmatch(config); match != nil {
			repository = string(match[1])
		}
		return repository + repositoryEnd + within
	}
	return filepath.ToSlash(file)
}

// areDifferentFiles reports whether two results of stablePath cannot be checkouts of one file.
func areDifferentFiles(a, b string) bool {
	_, withinA, isInA := strings.Cut(a, repositoryEnd)
	_, withinB, isInB := strings.Cut(b, repositoryEnd)
	haveRemotes := !filepath.IsAbs(a) && !filepath.IsAbs(b)
	return isInA && isInB && (withinA != withinB || haveRemotes && a != b)
}

// checkOtherPath handles a step that removes key settings which a file with the same base name, but
// another path, has written. That file may be another pipeline's. If it surely is, the step fails.
func (p *Plan) checkOtherPath(s *Step, headers []documents.Header) error {
	own := s.write.Source
	i := slices.IndexFunc(headers, func(h documents.Header) bool { return h.Is(own) })
	if i < 0 || own.Named || headers[i].Path == "" || headers[i].Path == own.Path ||
		s.keys.unblocked.total+s.keys.dropped.total == 0 {
		return nil
	}
	text := fmt.Sprintf("budget %s: %s removes key settings that %s has written, because files with "+
		"one base name are one source; give separate pipelines their own names with --source",
		s.Desired.Name, own.Path, headers[i].Path)
	if areDifferentFiles(own.Path, headers[i].Path) {
		return FileError{fmt.Errorf("%s, or pass --source %s if the file has moved", text, own.Name)}
	}
	p.OverrideWarnings = append(p.OverrideWarnings, text)
	return nil
}

// prunable returns the sorted names of the budgets that Prune deletes, and notes those that stay
// because others rely on them or on one of their descendants.
func (o Options) prunable(
	ctx context.Context, r *reader, listed []budget.Budget,
) (pruned, notes []string, err error) {
	if !o.Prune {
		return nil, nil, nil
	}
	omitted, isSpared := o.Scope.omitted(r.budgets, listed), map[string]bool{}
	var shared, withKeys sample
	for _, name := range omitted {
		st := r.statuses[name]
		// A derived budget is in the scope only if the operator has named it.
		if !IsDerived(name) && slices.ContainsFunc(st.Documents, o.isOtherSource) {
			shared.add(name)
		} else if n, err := o.countOthersKeys(ctx, r, st); err != nil {
			return nil, nil, err
		} else if n > 0 {
			withKeys.add(name)
		} else {
			continue
		}
		for ; name != "" && !isSpared[name]; name = r.statuses[name].Budget.Parent {
			isSpared[name] = true
		}
	}
	if shared.total > 0 {
		notes = append(notes, fmt.Sprintf("these budgets are not pruned, because another source has "+
			"them: %s; 'leased budget delete' deletes one", &shared))
	}
	if withKeys.total > 0 {
		notes = append(notes, fmt.Sprintf("these budgets are not pruned, because their keys have "+
			"settings of others: %s; --prune-keys deletes them too", &withKeys))
	}
	return slices.DeleteFunc(omitted, func(name string) bool { return isSpared[name] }), notes, nil
}

func (o Options) isOtherSource(h documents.Header) bool {
	return h.Kind != documents.Apply || h.Named && h.Name != o.Source
}

// countOthersKeys returns how many keys of a budget have settings that keep it from being pruned.
func (o Options) countOthersKeys(
	ctx context.Context, r *reader, st admin.BudgetStatus,
) (int, error) {
	if st.Idle || o.PruneKeys {
		return 0, nil
	}
	counts, err := r.keyCounts(ctx, st.Budget)
	own := documents.Current(st.Documents, o.sourceOf(""))
	if err != nil || counts.Keys == 0 || own.Kind == "" {
		return counts.Keys, err
	}
	removal, err := r.client.Merge(ctx,
		documents.Write{Source: own.Source, Budget: budget.Budget{Name: st.Budget.Name}, Remove: true},
		admin.MergeOptions{DryRun: true, OnPage: func(admin.MergePage) { r.onResponse() }})
	return counts.Keys + removal.AddedKeys, err
}
