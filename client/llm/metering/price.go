package metering

import (
	"cmp"
	"errors"
	"fmt"
	"net/http"
	"slices"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client/llm/dialect"
	"github.com/leased-io/leased/client/llm/prices"
)

// priceError means that a budget limits money and a request uses something without a price.
type priceError struct{ error }

// model returns the name under which the request is priced.
func (m *meter) model() string { return cmp.Or(m.request.Model, m.request.DefaultModel()) }

// price returns the price of a usage in microdollars.
func (m *meter) price(u dialect.Usage) (int64, error) { return m.priceOf(m.model(), u) }

func (m *meter) priceOf(model string, u dialect.Usage) (int64, error) {
	switch {
	case u.Counts > 0:
		return 0, nil
	case m.call.Prices == nil:
		return 0, priceError{errNoPrices}
	}
	n, err := m.call.Prices.Microdollars(model, u)
	if err != nil {
		return 0, priceError{err}
	}
	return min(n, int64(budget.MaxAmount)), nil
}

var errNoPrices = errors.New("no prices are configured")

// checkPrices returns a priceError if the request can incur a charge that has no price.
func (m *meter) checkPrices() error {
	table, isTable := m.call.Prices.(*prices.Table)
	switch {
	case m.estimate.Counts > 0:
		return nil
	case m.call.Prices == nil:
		return fmt.Errorf("model %.200q has no price: %w", m.model(), priceError{errNoPrices})
	}
	for requested := range m.request.Requested() {
		if m.estimate.Tier == dialect.TierBatch {
			requested.Tier = "" // without a batch price, the standard price is an upper bound
		}
		if !isTable {
			_, err := m.price(requested)
			return err
		}
		if err := table.Check(m.model(), requested); err != nil {
			return priceError{err}
		}
	}
	return nil
}

// priceOrZero is price for a usage that the request does not ask for, which need not have one.
func (m *meter) priceOrZero(u dialect.Usage) int64 {
	n, _ := m.price(u)
	return n
}

// pricedExactly reports whether the price file has a price for every part of a billed usage. A
// provider can bill what the request does not show, such as an account's default tier, so it logs a
// warning unless the operator has allowed that.
func (m *meter) pricedExactly(u dialect.Usage) bool {
	table, ok := m.call.Prices.(*prices.Table)
	if !ok || u.Counts > 0 || table.Exact(m.model(), u) {
		return true
	}
	err := table.Check(m.model(), u)
	isJob := u.Tier == dialect.TierBatch // whose results are priced without accounts
	if err != nil && (isJob || slices.ContainsFunc(m.accounts, limitsDollars)) &&
		m.engine.warnings.swap(err.Error(), "logged") == "" {
		m.call.Logger.Warn("recorded spend may differ from the bill", "error", err)
	}
	return false
}

func limitsDollars(a *account) bool { return a.has(dialect.Microdollars) }

// checkUnknownPath returns a denial if a request whose cost is unknown would bypass a budget in
// dollars.
func (t *Ticket) checkUnknownPath() *dialect.Denial {
	r, c := t.request, t.call
	family := c.Provider.Family(c.Route.Model)
	table, ok := c.Prices.(*prices.Table)
	if !ok || table.AllowsUnknownPaths() || c.ModelsOnly && family == "" ||
		r.Method != http.MethodPost && r.Header.Get("Upgrade") == "" {
		return nil
	}
	for _, a := range c.accounts(r.Context(), family) {
		if a.enforcesDollars() {
			m := &meter{engine: t.engine, call: c, family: family}
			return m.reject(priceError{fmt.Errorf("path %.200q has no price: add a route for it to the "+
				"provider profile, or allow unpriced paths", r.URL.Path)}, a)
		}
	}
	return nil
}
