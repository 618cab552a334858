// Package emulated runs the arm64 binary under qemu-aarch64-static, beside nodes of the amd64 binary and on their
// data directories (build tag emulated, make arm64). The emulator executes the Arm code of the checksums and codecs,
// but it keeps the host's stronger memory ordering and its page size.
package emulated
