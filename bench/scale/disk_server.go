// The process behind a modelled disk. It serves one file through FUSE; the layouts are those of <linux/fuse.h>.
// Requests queue in order for the caps, as on a cloud volume, and their latencies overlap.

package main

import (
	"encoding/binary"
	"io"
	"sync"
	"time"

	"golang.org/x/sys/unix"
)

// Inherited from newDisk.
const fuseFd, imageFd, dialsFd = 3, 4, 5

const requestBytesMax = 256 << 10

const (
	fuseForget      = 2
	fuseGetattr     = 3
	fuseOpen        = 14
	fuseRead        = 15
	fuseWrite       = 16
	fuseStatfs      = 17
	fuseRelease     = 18
	fuseFsync       = 20
	fuseInit        = 26
	fuseInterrupt   = 36
	fuseBatchForget = 42
)

var (
	le          = binary.LittleEndian
	zeros       [requestBytesMax]byte
	readBuffers = sync.Pool{New: func() any { return new([requestBytesMax]byte) }}
)

// A token bucket that saves up 50 ms.
type bucket struct{ free time.Time }

// Returns how long the request must wait. A rate of 0 is no cap.
func (b *bucket) take(amount, rate float64) time.Duration {
	if floor := time.Now().Add(-50 * time.Millisecond); b.free.Before(floor) || rate == 0 {
		b.free = floor
	}
	if rate > 0 {
		b.free = b.free.Add(seconds(amount / rate))
	}
	return max(0, time.Until(b.free))
}

type diskServer struct {
	*dials
	requests, bytes bucket
}

func (d *diskServer) delay(length int) time.Duration {
	s := d.speed
	return max(d.requests.take(1, s.iops), d.bytes.take(float64(length), s.mbs*1e6)) + seconds(s.requestMs/1e3)
}

func after(delay time.Duration, work func()) {
	if delay > 0 {
		time.AfterFunc(delay, work)
	} else {
		work()
	}
}

func answer(id uint64, errno unix.Errno, body []byte) {
	head := le.AppendUint32(nil, uint32(16+len(body)))
	head = le.AppendUint32(head, -uint32(errno))
	unix.Writev(fuseFd, [][]byte{le.AppendUint64(head, id), body})
}

// struct fuse_init_out
func initAnswer() []byte {
	const asyncRead, bigWrites, asyncDirect, maxPages = 1, 1 << 5, 1 << 15, 1 << 22
	const flags, inFlight = asyncRead | bigWrites | asyncDirect | maxPages, 64
	words := [16]uint32{7, 31, 0, flags, inFlight | inFlight<<16, requestBytesMax, 1, requestBytesMax / 4096}
	return must(binary.Append(nil, le, words))
}

// struct fuse_attr_out
func attrAnswer() []byte {
	size := uint64(must(unix.Seek(imageFd, 0, io.SeekEnd)))
	out := must(binary.Append(nil, le, [13]uint64{3600, 0, 1, size, size / 512}))
	le.PutUint32(out[76:], unix.S_IFREG|0600)
	le.PutUint32(out[80:], 1)
	return out
}

func (d *diskServer) read(id uint64, offset int64, length int) {
	d.counts.reads++
	d.counts.read += int64(length)
	var delay time.Duration
	if d.readsCost {
		delay = d.delay(length)
	}
	due := time.Now().Add(delay)
	go func() { // the host's own disk works during the delay
		buffer := readBuffers.Get().(*[requestBytesMax]byte)
		defer readBuffers.Put(buffer)
		must(unix.Pread(imageFd, buffer[:length], offset))
		sleepUntil(due)
		answer(id, 0, buffer[:length])
	}()
}

func (d *diskServer) write(id uint64, offset int64, data []byte) {
	due := time.Now().Add(d.delay(len(data)))
	d.counts.writes++
	d.counts.written += int64(len(data))
	if string(data) == string(zeros[:len(data)]) {
		d.counts.zeros += int64(len(data))
	}
	must(unix.Pwrite(imageFd, data, offset))
	after(time.Until(due), func() { answer(id, 0, le.AppendUint64(nil, uint64(len(data)))) })
}

func serveDisk() {
	d := diskServer{dials: mapDials(dialsFd)}
	check(unix.Fadvise(imageFd, 0, 0, unix.FADV_RANDOM))
	go func() {
		for range time.Tick(time.Second) {
			if d.uncached {
				unix.Fadvise(imageFd, 0, 0, unix.FADV_DONTNEED)
			}
		}
	}()
	for in := make([]byte, requestBytesMax+8192); ; {
		n, err := unix.Read(fuseFd, in)
		if err == unix.EINTR || err == unix.ENOENT {
			continue
		} else if err != nil {
			return
		}
		id, offset := le.Uint64(in[8:]), int64(le.Uint64(in[48:]))
		switch le.Uint32(in[4:]) {
		case fuseInit:
			answer(id, 0, initAnswer())
		case fuseGetattr:
			answer(id, 0, attrAnswer())
		case fuseOpen:
			answer(id, 0, zeros[:16])
		case fuseStatfs:
			answer(id, 0, zeros[:80])
		case fuseRelease:
			answer(id, 0, nil)
		case fuseRead:
			d.read(id, offset, int(le.Uint32(in[56:])))
		case fuseWrite:
			d.write(id, offset, in[80:n])
		case fuseFsync:
			d.counts.flushes++
			after(seconds(d.speed.flushMs/1e3), func() { answer(id, 0, nil) })
		case fuseForget, fuseBatchForget, fuseInterrupt:
		default:
			answer(id, unix.ENOSYS, nil)
		}
	}
}
