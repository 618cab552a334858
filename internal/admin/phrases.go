package admin

import "ottla/internal/base/phrase"

// The commands word their messages as the nodes word their findings.
var (
	Quantity, Abbreviate         = phrase.Quantity, phrase.Abbreviate
	RoundedSize, RoundedDuration = phrase.RoundedSize, phrase.RoundedDuration
	NodeList, AnyOfNodes         = phrase.NodeList, phrase.AnyOfNodes
	JoinIDs, PartitionName       = phrase.JoinIDs, phrase.PartitionName
	ShellName, ShellQuote        = phrase.ShellName, phrase.ShellQuote
	FormatMoment                 = phrase.FormatMoment
	ParseDuration                = phrase.ParseDuration
)

// Causes groups nodes or partitions by what is wrong with them.
type Causes[T any] = phrase.Causes[T]
