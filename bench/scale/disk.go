// A model of a disk: ext4 on a loop device, whose one file another process serves (disk_server.go).
// It counts what a device would see, the journal included, and treats all programs alike.

package main

import (
	"fmt"
	"os"
	"os/exec"
	"unsafe"

	"golang.org/x/sys/unix"
)

type speed struct{ requestMs, flushMs, iops, mbs float64 } // 0: no delay, no cap

// Amazon's default volume.
var gp3 = speed{requestMs: 1, iops: 3000, mbs: 131}

// A small volume of other clouds.
var ordinary = speed{requestMs: 2, iops: 500, mbs: 100}

func chosenSpeed(usual speed) speed {
	return speed{option("request", usual.requestMs), option("flush", usual.flushMs),
		option("iops", usual.iops), option("mbs", usual.mbs)}
}

type counts struct{ written, zeros, writes, read, reads, flushes int64 }

func (a counts) minus(b counts) counts {
	return counts{a.written - b.written, a.zeros - b.zeros, a.writes - b.writes, a.read - b.read,
		a.reads - b.reads, a.flushes - b.flushes}
}

func (a counts) String() string {
	return fmt.Sprintf("wrote %d MB in %d, read %d MB in %d, %d flushes", a.written/1e6, a.writes, a.read/1e6, a.reads, a.flushes)
}

// Shared by the two processes.
type dials struct {
	speed  speed
	counts counts
	// Some hosts take idle pages from the cache within seconds. So reads are free until the cache is emptied on purpose.
	readsCost bool
	// The host must not cache the image, because the member needs most of its memory.
	uncached bool
}

func mapDials(fd int) *dials {
	return (*dials)(unsafe.Pointer(&must(unix.Mmap(fd, 0, 4096, unix.PROT_READ|unix.PROT_WRITE, unix.MAP_SHARED))[0]))
}

type disk struct {
	*dials
	folder string
	loop   *os.File
	server *exec.Cmd
}

func nameless(size int64) *os.File {
	file := must(os.CreateTemp(top, ""))
	check(os.Remove(file.Name()))
	check(file.Truncate(size))
	return file
}

func newDisk(folder string, gb float64) *disk {
	image, shared := nameless(int64(gb*1024)<<20), os.NewFile(uintptr(must(unix.MemfdCreate("dials", unix.MFD_CLOEXEC))), "")
	check(shared.Truncate(4096))
	fuse := os.NewFile(uintptr(must(unix.Open("/dev/fuse", unix.O_RDWR|unix.O_CLOEXEC, 0))), "")
	check(os.WriteFile(folder+".device", nil, 0600))
	check(unix.Mount("model", folder+".device", "fuse", 0, fmt.Sprintf("fd=%d,rootmode=100000,user_id=0,group_id=0,allow_other", fuse.Fd())))
	d := &disk{dials: mapDials(int(shared.Fd())), folder: folder}
	// Outside our mounts: as their last user, the server would wait for itself.
	d.server = exec.Command("nsenter", "--mount=/proc/self/fd/6", must(os.Executable()), "serve-disk")
	d.server.ExtraFiles, d.server.Stdout, d.server.Stderr = []*os.File{fuse, image, shared, firstMounts}, os.Stdout, os.Stderr
	d.server.SysProcAttr = ownSession
	check(d.server.Start())
	fuse.Close()
	run("mkfs.ext4", "-qF", "-b4096", "-N16384", "-m0", "-Jsize=32", "-Elazy_itable_init=0,lazy_journal_init=0",
		fmt.Sprintf("/proc/%d/fd/%d", os.Getpid(), image.Fd()))
	image.Close()
	d.loop = attach(folder + ".device")
	check(os.MkdirAll(folder, 0700))
	check(unix.Mount(d.loop.Name(), folder, "ext4", 0, ""))
	return d
}

// A loop device over the file, which lasts while it is open or mounted.
func attach(path string) *os.File {
	device := must(unix.Open(path, unix.O_RDWR|unix.O_DIRECT|unix.O_CLOEXEC, 0))
	defer unix.Close(device)
	control := must(os.Open("/dev/loop-control"))
	defer control.Close()
	for try := 0; ; try++ {
		loop := must(os.OpenFile(fmt.Sprint("/dev/loop", must(unix.IoctlRetInt(int(control.Fd()), unix.LOOP_CTL_GET_FREE))), os.O_RDWR, 0))
		err := unix.IoctlLoopConfigure(int(loop.Fd()), &unix.LoopConfig{Fd: uint32(device), Size: 512,
			Info: unix.LoopInfo64{Flags: unix.LO_FLAGS_AUTOCLEAR | unix.LO_FLAGS_DIRECT_IO}})
		if err != unix.EBUSY || try == 5 {
			check(err)
			return loop
		}
		loop.Close()
	}
}

// Mounts the image without the model until emptyCache, so that filling it takes little CPU.
func (d *disk) mountDirectly() {
	check(unix.Unmount(d.folder, 0))
	check(unix.IoctlSetInt(int(d.loop.Fd()), unix.BLKFLSBUF, 0))
	loop := attach(fmt.Sprintf("/proc/%d/fd/4", d.server.Process.Pid))
	defer loop.Close()
	check(unix.Mount(loop.Name(), d.folder, "ext4", 0, "nobarrier"))
}

// As after a reboot.
func (d *disk) emptyCache() {
	was := d.speed
	d.speed = speed{}
	check(unix.Unmount(d.folder, 0))
	check(unix.Mount(d.loop.Name(), d.folder, "ext4", 0, ""))
	d.speed, d.readsCost = was, true
}

// The counts, once all that is in the cache has been written.
func (d *disk) settled() counts {
	folder := must(os.Open(d.folder))
	defer folder.Close()
	check(unix.Syncfs(int(folder.Fd())))
	return d.counts
}

func (d *disk) usedMB() int64 {
	var s unix.Statfs_t
	check(unix.Statfs(d.folder, &s))
	return int64(s.Blocks-s.Bfree) * s.Bsize / 1e6
}

func (d *disk) end() {
	unix.Unmount(d.folder, 0)
	d.loop.Close()
	unix.Unmount(d.folder+".device", unix.MNT_DETACH)
	d.server.Process.Kill()
	d.server.Wait()
}
