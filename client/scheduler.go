package client

import (
	"container/heap"
	"sync"
	"time"
)

// scheduler ticks all limiters of a client, including those of keys, from one goroutine: each when
// it is due, or earlier after an event. It never waits for the coordinator.
type scheduler struct {
	born    time.Time
	started sync.Once
	task    sync.WaitGroup
	stop    chan struct{}
	wake    chan struct{} // size 1: one signal is enough, more are dropped

	mu  sync.Mutex
	due timetable
	// ready has the limiters that are due at once, in order. Most ticks are immediate, and would
	// otherwise travel through the whole heap twice.
	ready list[leaseCache]
}

func newScheduler() *scheduler {
	return &scheduler{
		born: time.Now(), stop: make(chan struct{}), wake: make(chan struct{}, 1),
	}
}

// start starts the scheduler's goroutine, the first time that it is called.
func (s *scheduler) start() { s.started.Do(func() { s.task.Go(s.run) }) }

// uptime returns how long there has been a scheduler, which is above zero. All that is due is due
// at an uptime.
func (s *scheduler) uptime() time.Duration { return time.Since(s.born) + 1 }

// schedule schedules a tick of l after d, unless an earlier one is scheduled. It does not
// block, and may be called with the limiter's mu held.
func (s *scheduler) schedule(d time.Duration, l *leaseCache) {
	if d <= 0 {
		s.scheduleNow(l)
		return
	}
	at := s.uptime() + d
	s.mu.Lock()
	switch {
	case l.place == 0:
		l.due = at
		heap.Push(&s.due, l)
	case at < l.due:
		l.due = at
		heap.Fix(&s.due, l.place-1)
	default: // an earlier tick is scheduled
		s.mu.Unlock()
		return
	}
	first := s.due[0] == l
	s.mu.Unlock()
	if first {
		s.signal()
	}
}

// scheduleNow adds l to the ready list. Its place in the timetable stays.
func (s *scheduler) scheduleNow(l *leaseCache) {
	s.mu.Lock()
	if l.ready.of == nil {
		s.ready.push(l, &l.ready)
	}
	s.mu.Unlock()
	s.signal()
}

func (s *scheduler) signal() {
	select {
	case s.wake <- struct{}{}:
	default:
	}
}

// next takes the next limiter that is due. If none is, it returns nil and how long until one will
// be.
func (s *scheduler) next() (*leaseCache, time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()
	wait := maxTickInterval
	if len(s.due) > 0 {
		wait = s.due[0].due - s.uptime()
	}
	if wait <= 0 {
		return heap.Pop(&s.due).(*leaseCache), 0
	}
	l := s.ready.first()
	if l != nil {
		s.ready.remove(&l.ready)
	}
	return l, wait
}

// forget removes a limiter that is over from the schedule, so that its memory can be freed.
func (s *scheduler) forget(l *leaseCache) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if l.place != 0 {
		heap.Remove(&s.due, l.place-1)
	}
	if l.ready.of != nil {
		s.ready.remove(&l.ready)
	}
}

// run ticks limiters until stop is closed.
func (s *scheduler) run() {
	timer := time.NewTimer(maxTickInterval)
	defer timer.Stop()
	for {
		l, wait := s.next()
		if l != nil {
			l.tick()
			continue
		}
		timer.Reset(wait)
		select {
		case <-s.stop:
			return
		case <-s.wake:
		case <-timer.C:
		}
	}
}

// close ends the scheduler, once every limiter was closed.
func (s *scheduler) close() {
	close(s.stop)
	s.task.Wait()
}

// timetable is a heap of limiters by when they are due, the earliest first. A limiter's place is
// its index plus one, and zero if it is not in the timetable.
type timetable []*leaseCache

func (t timetable) Len() int           { return len(t) }
func (t timetable) Less(i, j int) bool { return t[i].due < t[j].due }

// Swap implements heap.Interface.
func (t timetable) Swap(i, j int) {
	t[i], t[j] = t[j], t[i]
	t[i].place, t[j].place = i+1, j+1
}

// Push implements heap.Interface.
func (t *timetable) Push(x any) {
	l := x.(*leaseCache)
	*t = append(*t, l)
	l.place = len(*t)
}

// Pop implements heap.Interface.
func (t *timetable) Pop() any {
	last := len(*t) - 1
	l := (*t)[last]
	(*t)[last], *t = nil, (*t)[:last]
	l.place = 0
	return l
}
