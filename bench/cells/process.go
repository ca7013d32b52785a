package main

import (
	"crypto/sha256"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

const patience = 3 * time.Minute

func (s *side) path(name string) string { return filepath.Join(s.dir, name) }
func (s *side) remove(name string)      { check(os.RemoveAll(s.path(name))) }

func (s *side) has(name string) bool {
	_, err := os.Stat(s.path(name))
	return err == nil
}

func (s *side) command(program string, args ...string) *exec.Cmd {
	return exec.Command(s.programs[program], args...)
}

// launch starts a process in the side's folder. Unless the caller has chosen otherwise, stdout is dropped.
func (s *side) launch(c *exec.Cmd) *exec.Cmd {
	log := must(os.Create(s.path(fmt.Sprint("log", len(s.all)))))
	defer log.Close()
	c.Stderr, c.Dir, c.Env = log, s.dir, append(os.Environ(), s.env...)
	c.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	check(c.Start())
	s.all = append(s.all, c)
	return c
}

func failure(c *exec.Cmd, what any) string {
	log, _ := os.ReadFile(c.Stderr.(*os.File).Name())
	return fmt.Sprintf("%s: %v: %s", filepath.Base(c.Path), what, log[max(0, len(log)-150):])
}

// measure counts a running process from now on, with all the CPU time that it has had.
func (s *side) measure(c *exec.Cmd) *exec.Cmd {
	s.measuredLock.Lock()
	defer s.measuredLock.Unlock()
	s.measured = append(s.measured, c)
	return c
}

func (s *side) forget(c *exec.Cmd) {
	s.measuredLock.Lock()
	defer s.measuredLock.Unlock()
	s.measured = slices.DeleteFunc(s.measured, func(other *exec.Cmd) bool { return other == c })
}

func (s *side) wait(c *exec.Cmd) error {
	defer time.AfterFunc(patience, func() { c.Process.Kill() }).Stop()
	err := c.Wait()
	if slices.Contains(s.measured, c) {
		s.forget(c)
		s.exited += c.ProcessState.UserTime() + c.ProcessState.SystemTime()
	}
	return err
}

func (s *side) stop(c *exec.Cmd) {
	c.Process.Signal(syscall.SIGTERM)
	s.wait(c)
}

// finish runs a tool to its end, and measures it.
func (s *side) finish(c *exec.Cmd) int {
	if err := s.wait(s.measure(s.launch(c))); err != nil {
		panic(failure(c, err))
	}
	return 0
}

func (s *side) tool(program string, args ...string) int { return s.finish(s.command(program, args...)) }

// until measures a tool that never exits, up to the moment when done returns.
func (s *side) until(c *exec.Cmd, done func()) int {
	s.measure(s.launch(c))
	defer s.wait(c)
	defer c.Process.Kill()
	defer time.AfterFunc(patience, func() { c.Process.Kill() }).Stop()
	done()
	return 0
}

func await(c *exec.Cmd, what string, holds func() bool) {
	for start := time.Now(); !holds(); time.Sleep(10 * time.Millisecond) {
		var exit unix.Siginfo
		check(unix.Waitid(unix.P_PID, c.Process.Pid, &exit, unix.WEXITED|unix.WNOHANG|unix.WNOWAIT, nil))
		if exit.Signo != 0 || time.Since(start) > patience {
			panic(failure(c, "not "+what))
		}
	}
}

// A member can be stopped, restored and started again. Its name is also its data directory.
type member struct {
	name, client, peer string
	process            *exec.Cmd
}

func newMember(name string) *member {
	return &member{name, "http://" + address(), "http://" + address(), nil}
}

func (m *member) identity() []string {
	return []string{"--name", m.name, "--data-dir", m.name, "--initial-advertise-peer-urls", m.peer, "--initial-cluster", m.name + "=" + m.peer}
}

func (m *member) flags() []string {
	return append(m.identity(), "--listen-peer-urls", m.peer, "--listen-client-urls", m.client, "--advertise-client-urls", m.client)
}

// start measures the member, and returns once it is healthy.
func (s *side) start(m *member, flags ...string) int {
	m.process = s.measure(s.spawn(append(m.flags(), flags...)...))
	await(m.process, "healthy", func() bool {
		r, err := s.web.Get(m.client + "/health")
		if err != nil {
			return false
		}
		r.Body.Close()
		return r.StatusCode == 200
	})
	return 0
}

func (s *side) halt(m *member) {
	if m.process != nil {
		s.stop(m.process)
		m.process = nil
	}
}

// readOnce reads and hashes a file, and counts that as the side's CPU time.
func (s *side) readOnce(path string) int {
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	now := func() time.Duration {
		var t unix.Timespec
		check(unix.ClockGettime(unix.CLOCK_THREAD_CPUTIME_ID, &t))
		return time.Duration(t.Nano())
	}
	began, file := now(), must(os.Open(path))
	defer file.Close()
	must(io.Copy(sha256.New(), file))
	s.exited += now() - began
	return 0
}
