//go:build faults

package faults

import (
	"bytes"
	"math/rand/v2"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sys/unix"
)

// weather is what becomes of the frames between a host and the bridge.
type weather struct {
	loss   float64       // of frames, each way
	late   time.Duration // each frame is late by another time, up to this one: some overtake others
	delay  time.Duration // of every frame, each way; frames keep their order
	speed  int           // bytes a second, each way; 0: as fast as the machine
	mangle float64       // of the frames to the host that have a record in them: two words of it change places, which the checksums of IP and TCP do not see
}

// wire is two TAP devices that a host hangs on while it has weather, and the suite between them. The kernel of a machine need not have netem for that.
type wire struct {
	rig     *rig
	host    *host
	weather weather
	// inner leads to the host, outer to the bridge.
	inner, outer *os.File
	passing      sync.WaitGroup
	mangled      atomic.Int64
	once         sync.Once
}

// taps needs TAP devices.
func taps() string {
	if missing := hosts(); missing != "" {
		return missing
	}
	f, err := tap("tried")
	if err != nil {
		return "needs TAP devices: " + err.Error()
	}
	_ = f.Close() // it was only tried
	return ""
}

// tap makes a TAP device, which goes when the file is closed: what is written to it arrives from there, what is sent to it is read.
func tap(name string) (*os.File, error) {
	fd, err := unix.Open("/dev/net/tun", unix.O_RDWR|unix.O_CLOEXEC|unix.O_NONBLOCK, 0)
	if err != nil {
		return nil, os.NewSyscallError("open /dev/net/tun", err)
	}
	req, err := unix.NewIfreq(name)
	if err == nil {
		req.SetUint16(unix.IFF_TAP | unix.IFF_NO_PI)
		err = unix.IoctlIfreq(fd, unix.TUNSETIFF, req)
	}
	if err != nil {
		_ = unix.Close(fd) // it was of no use
		return nil, os.NewSyscallError("make a TAP device", err)
	}
	return os.NewFile(uintptr(fd), name), nil
}

// expose gives a host weather until end is called. Its connections stay.
func (h *host) expose(w weather) *wire {
	r := h.rig
	r.Helper()
	x := &wire{rig: r, host: h, weather: w}
	var err error
	x.inner, err = tap("in-" + h.port)
	r.must(err, "wire")
	x.outer, err = tap("out-" + h.port)
	r.must(err, "wire")
	r.Cleanup(x.end)
	own := "own-" + h.port // a bridge for the host alone; it has no address, and must not answer for the suite's
	r.mustShell("ip", "link", "add", own, "type", "bridge")
	r.mustShell("ip", "link", "set", own, "arp", "off", "up")
	r.mustShell("ip", "link", "set", "in-"+h.port, "master", own, "up")
	r.mustShell("ip", "link", "set", "out-"+h.port, "master", bridge, "up")
	x.passing.Go(func() { x.pass(x.inner, x.outer, 0, rand.New(rand.NewPCG(r.rnd.Uint64(), 4))) })
	x.passing.Go(func() { x.pass(x.outer, x.inner, w.mangle, rand.New(rand.NewPCG(r.rnd.Uint64(), 5))) })
	r.mustShell("ip", "link", "set", h.port, "master", own)
	return x
}

// end puts the host back where it was; it may be gone.
func (x *wire) end() {
	x.once.Do(func() {
		_, _ = shell("ip", "link", "set", x.host.port, "master", bridge)
		_ = x.inner.Close() // the devices go with them, and what is late
		_ = x.outer.Close()
		x.passing.Wait()
		if _, err := shell("ip", "link", "del", "own-"+x.host.port); err != nil {
			x.rig.Errorf("a wire stays: %v", err)
		}
	})
}

// pass carries frames one way until the devices are closed. What cannot be written is lost, as it is on any wire.
func (x *wire) pass(from, to *os.File, mangle float64, rnd *rand.Rand) {
	frame := make([]byte, 64<<10)
	var free time.Time // when what was sent before has gone
	delayed := make(chan delayedFrame, 1<<14)
	defer close(delayed)
	x.passing.Go(func() { writeWhenDue(to, delayed) })
	for {
		n, err := from.Read(frame)
		if err != nil {
			return
		}
		if rnd.Float64() < x.weather.loss {
			continue
		}
		late := time.Duration(0)
		if x.weather.speed > 0 {
			now := time.Now()
			if free.Before(now) {
				free = now
			}
			if late = free.Sub(now); late > queue {
				continue
			}
			free = free.Add(time.Duration(n) * time.Second / time.Duration(x.weather.speed))
		}
		if rnd.Float64() < mangle && mangleRecord(frame[:n]) {
			x.mangled.Add(1)
		}
		if x.weather.late > 0 {
			late += time.Duration(rnd.Int64N(int64(x.weather.late)))
		}
		if x.weather.delay > 0 {
			delayed <- delayedFrame{slices.Clone(frame[:n]), time.Now().Add(x.weather.delay + late)}
			continue
		}
		if late == 0 {
			_, _ = to.Write(frame[:n])
			continue
		}
		sent := slices.Clone(frame[:n])
		time.AfterFunc(late, func() { _, _ = to.Write(sent) })
	}
}

type delayedFrame struct {
	bytes []byte
	due   time.Time
}

func writeWhenDue(to *os.File, frames <-chan delayedFrame) {
	for f := range frames {
		elapse(time.Until(f.due))
		_, _ = to.Write(f.bytes) // a frame that cannot be written is lost
	}
}

// queue is how long a frame waits for a slow wire; what would have to wait longer is lost.
const queue = 250 * time.Millisecond

// mangleRecord has two words within a record of the load change places, if the frame has one. They are aligned as TCP's checksum has them, so that stays right.
func mangleRecord(frame []byte) bool {
	const ethernet, tcp = 14, 6
	if len(frame) < ethernet+40 || frame[12] != 0x08 || frame[13] != 0 || frame[ethernet+9] != tcp {
		return false
	}
	segment := frame[ethernet+int(frame[ethernet]&15)*4:]
	payload := min(len(segment), int(segment[12]>>4)*4)
	record := bytes.Index(segment[payload:], []byte("OTLV"))
	at := payload + (record+5)&^1 // in the number of the run, which is random
	if record < 0 || at+4 > len(segment) || bytes.Equal(segment[at:at+2], segment[at+2:at+4]) {
		return false
	}
	segment[at], segment[at+1], segment[at+2], segment[at+3] = segment[at+2], segment[at+3], segment[at], segment[at+1]
	return true
}

// expose gives nodes weather, each on its own wire.
func (c *cluster) expose(w weather, nodes ...*node) (wires []*wire) {
	c.Helper()
	for _, n := range nodes {
		x := n.host.expose(w)
		wires = append(wires, x)
		c.did("weather at node %d: %+v", n.number, w)
		c.goesOn("weather", x.end)
	}
	return wires
}
