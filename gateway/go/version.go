package distrikv

import (
	"strconv"
	"strings"
)

// A Version identifies one write of a key, or one state of a prefix. A missing key has the zero Version.
// As text and in JSON it looks like "7-1042".
type Version struct{ Epoch, Seq uint64 }

// ParseVersion is the reverse of [Version.String]. It also accepts an ETag.
func ParseVersion(text string) (Version, error) {
	first, second, _ := strings.Cut(strings.Trim(strings.TrimPrefix(text, "W/"), `"`), "-")
	epoch, epochErr := strconv.ParseUint(first, 10, 64)
	seq, seqErr := strconv.ParseUint(second, 10, 64)
	if epochErr != nil || seqErr != nil {
		return Version{}, newError(ErrBadRequest, "a version must look like 7-1042, not %q", text)
	}
	return Version{epoch, seq}, nil
}

func (v Version) String() string {
	return strconv.FormatUint(v.Epoch, 10) + "-" + strconv.FormatUint(v.Seq, 10)
}

// IsZero reports whether v is the version of a missing key or of an empty prefix.
func (v Version) IsZero() bool { return v == Version{} }

// Before reports whether v is older than another version of the same key.
func (v Version) Before(other Version) bool {
	return v.Epoch < other.Epoch || v.Epoch == other.Epoch && v.Seq < other.Seq
}

// MarshalText implements [encoding.TextMarshaler].
func (v Version) MarshalText() ([]byte, error) { return []byte(v.String()), nil }

// UnmarshalText implements [encoding.TextUnmarshaler].
func (v *Version) UnmarshalText(text []byte) (err error) {
	*v, err = ParseVersion(string(text))
	return err
}

func (v Version) etag() string { return `"` + v.String() + `"` }
