// Package periods tests that any period of a running cluster's rotated traces can be checked.
package periods
