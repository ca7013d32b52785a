// A cap on a member's memory, page cache included: a control group below our own.

package main

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
)

// The start of the paths of this run's groups, and the names of a group's limit and peak.
func groupNames() (prefix, limit, peak string) {
	own, name := string(must(os.ReadFile("/proc/self/cgroup"))), filepath.Base(top)+"-"
	if v1 := regexp.MustCompile(`(?m)^\d+:memory:(.*)`).FindStringSubmatch(own); v1 != nil {
		return filepath.Join("/sys/fs/cgroup/memory", v1[1], name), "memory.limit_in_bytes", "memory.max_usage_in_bytes"
	}
	_, path, _ := strings.Cut(strings.TrimSpace(own), "0::")
	return filepath.Join("/sys/fs/cgroup", path, name), "memory.max", "memory.peak"
}

// Holds from the member's next start on.
func (m *member) capMemory(mb float64) {
	prefix, limit, _ := groupNames()
	m.group = fmt.Sprint(prefix, m.name, "-", mb)
	check(os.MkdirAll(m.group, 0700))
	check(os.WriteFile(m.group+"/"+limit, fmt.Append(nil, int64(mb*1e6)), 0))
}

func (m *member) groupMemory() string {
	_, _, peak := groupNames()
	bytes := must(strconv.Atoi(strings.TrimSpace(string(must(os.ReadFile(m.group + "/" + peak))))))
	return fmt.Sprintf("the cgroup had up to %d MB; the process now has %d MB without the page cache", bytes/1e6, m.memoryMB())
}

func removeGroups() {
	prefix, _, _ := groupNames()
	for _, group := range must(filepath.Glob(prefix + "*")) {
		os.Remove(group)
	}
}
