// Package ci tests the scripts in .ci: which steps they run, skip and report as failed.
package ci
