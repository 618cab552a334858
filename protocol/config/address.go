package config

import (
	"cmp"
	"errors"
	"net"
	"strconv"
	"strings"
)

// ParseAddress reads HOST:PORT in Kafka's syntax. The host may be empty, and the brackets around an
// IPv6 address are optional: the port follows the last colon. The error does not repeat the address.
func ParseAddress(address string) (host string, port uint16, err error) {
	colon := strings.LastIndexByte(address, ':')
	if colon < 0 || strings.HasSuffix(address, "]") {
		return "", 0, errors.New("missing port: want HOST:PORT")
	}
	n, err := strconv.ParseUint(address[colon+1:], 10, 16)
	if err != nil {
		return "", 0, errors.New("the port must be one number from 0 to 65535")
	}
	host = strings.TrimSuffix(strings.TrimPrefix(address[:colon], "["), "]")
	if strings.Trim(host, nameCharacters+":%") != "" {
		return "", 0, errors.New("the host must be a name or an IP address, of letters, digits and . - _ : % only")
	}
	return host, uint16(n), nil
}

// nameCharacters are what the names of hosts, listeners and settings consist of.
const nameCharacters = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789.-_"

// Voter is an entry of controller.quorum.voters.
type Voter struct {
	ID      int32
	Address string // HOST:PORT, as net.Dial takes it
}

// ParseVoters reads controller.quorum.voters. As in Kafka, the last entry for an id counts. The
// errors are in Kafka's words.
func ParseVoters(value string) ([]Voter, error) {
	const form = "Each entry should be in the form `{id}@{host}:{port}`."
	var voters []Voter
	position := map[int64]int{}
	for _, entry := range splitList(value) {
		number, rest, _ := strings.Cut(entry, "@")
		if strings.Count(entry, "@") != 1 {
			return nil, wholeError("Invalid configuration value for controller.quorum.voters. " + form)
		}
		id, err := strconv.ParseInt(number, 10, 32)
		if err != nil {
			return nil, wholeError("Failed to parse voter ID as an integer from " + number)
		}
		address, ok := controllerAddress(rest)
		if !ok {
			return nil, wholeError("Failed to parse host name from entry " + entry +
				" for the configuration controller.quorum.voters. " + form)
		}
		if strings.HasPrefix(address, "0.0.0.0:") {
			return nil, wholeError("Host string (0.0.0.0) is not routeable")
		}
		if i, ok := position[id]; ok {
			voters[i].Address = address
			continue
		}
		position[id] = len(voters)
		voters = append(voters, Voter{int32(id), address})
	}
	return voters, nil
}

// ParseBootstrapServers reads controller.quorum.bootstrap.servers into addresses as net.Dial takes
// them. The errors are in Kafka's words.
func ParseBootstrapServers(value string) ([]string, error) {
	var addresses []string
	for _, entry := range splitList(value) {
		address, ok := controllerAddress(entry)
		if !ok {
			return nil, wholeError("Failed to parse host name from " + entry + " for the configuration " +
				`controller.quorum.bootstrap.servers. Each entry should be in the form "{host}:{port}"`)
		}
		addresses = append(addresses, address)
	}
	return addresses, nil
}

// controllerAddress reads [NAME://]HOST:PORT. Kafka ignores the name, and takes an empty host for
// the local one.
func controllerAddress(entry string) (string, bool) {
	if name, rest, ok := strings.Cut(entry, "://"); ok && strings.Trim(name, nameCharacters) == "" {
		entry = rest
	}
	host, port, err := ParseAddress(entry)
	host = cmp.Or(host, "localhost")
	return net.JoinHostPort(host, strconv.Itoa(int(port))), err == nil
}
