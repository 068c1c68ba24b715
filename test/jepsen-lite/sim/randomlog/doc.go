// Package randomlog applies random commands to one fsm.State, and records them for the trace
// checker. Without a network or failovers, a log reaches corners that the simulation's schedules do
// not: calendars, plans, many limits, and many edits at one instant.
//
// After each command, the state must satisfy fsm.Check and equal a second replica. Only the mode
// "parts" has clients that admit requests, so the checker's verdict on the others is unknown unless
// their grants exceed a bound.
package randomlog
