package kafka

import (
	"bufio"
	"context"
	"encoding/binary"
	"fmt"
	"io"
	"os/exec"
)

// ToolboxSource is the Java half of Toolbox, as a path from the directory of a suite.
const ToolboxSource = "../kafka/testdata/Toolbox.java"

// Toolbox runs Kafka's tools and other Java programs one after the other in one JVM, because starting a
// JVM takes longer than most of them run. It is not safe for concurrent use.
type Toolbox struct {
	Libs    Libs
	Classes string // the directory with the classes of ToolboxSource

	cmd *exec.Cmd // nil: no JVM runs
	in  io.WriteCloser
	out *bufio.Reader
}

// Run runs the main method of class, and returns what it printed to both outputs and its exit code. It
// fails if the tool ends the JVM, or if ctx ends first. The next call then starts a new JVM.
func (b *Toolbox) Run(ctx context.Context, stdin, class string, args []string) (said []byte, code int, err error) {
	if b.cmd == nil {
		if err := b.open(); err != nil {
			return nil, 0, err
		}
	}
	cmd := b.cmd
	defer context.AfterFunc(ctx, func() { _ = cmd.Process.Kill() })() // it may have ended already
	said, code, err = b.ask(invocation(stdin, append([]string{class}, args...)))
	if err != nil {
		b.Close()
		return nil, 0, fmt.Errorf("%s ended its JVM: %w", class, err)
	}
	return said, code, nil
}

func (b *Toolbox) ask(invocation []byte) (said []byte, code int, err error) {
	if _, err := b.in.Write(invocation); err != nil {
		return nil, 0, err
	}
	var answer struct{ Code, Size int32 }
	if err := binary.Read(b.out, binary.BigEndian, &answer); err != nil {
		return nil, 0, err
	}
	said = make([]byte, answer.Size)
	_, err = io.ReadFull(b.out, said)
	return said, int(answer.Code), err
}

// invocation encodes what Toolbox.java reads: the number of words, each word after its length in two
// bytes, and the standard input after its length in four.
func invocation(stdin string, words []string) []byte {
	b := binary.BigEndian.AppendUint32(nil, uint32(len(words)))
	for _, w := range words {
		b = binary.BigEndian.AppendUint16(b, uint16(len(w)))
		b = append(b, w...)
	}
	b = binary.BigEndian.AppendUint32(b, uint32(len(stdin)))
	return append(b, stdin...)
}

func (b *Toolbox) open() (err error) {
	cmd := b.Libs.Program(context.Background(), b.Classes, "Toolbox")
	if b.in, err = cmd.StdinPipe(); err != nil {
		return err
	}
	out, err := cmd.StdoutPipe()
	if err != nil {
		return err
	}
	b.out = bufio.NewReader(out)
	if err := cmd.Start(); err != nil {
		return err
	}
	b.cmd = cmd
	return nil
}

// Close ends the JVM.
func (b *Toolbox) Close() {
	if b.cmd == nil {
		return
	}
	_ = b.cmd.Process.Kill() // it may have ended already
	_ = b.cmd.Wait()         // and how does not matter
	b.cmd = nil
}
