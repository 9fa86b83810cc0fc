package distrikv

import (
	"encoding/binary"
	"math"
)

// The part of msgpack that messages/README.md uses: unsigned integers, booleans, bytes, text and arrays.
const (
	tagFixArray, tagArray16, tagArray32 = 0x90, 0xdc, 0xdd
	tagFixStr, tagStr8, tagStr32        = 0xa0, 0xd9, 0xdb
	tagFalse, tagTrue                   = 0xc2, 0xc3
	tagBin8, tagBin32                   = 0xc4, 0xc6
	tagUint8, tagUint64                 = 0xcc, 0xcf
	tagInt8, tagInt64                   = 0xd0, 0xd3
)

// A packer appends values in their shortest encoding.
type packer []byte

// sized takes the tag for one byte. Those for two, four and eight follow it.
func (p packer) sized(tag byte, n uint64) packer {
	switch {
	case n <= math.MaxUint8:
		return append(p, tag, byte(n))
	case n <= math.MaxUint16:
		return binary.BigEndian.AppendUint16(append(p, tag+1), uint16(n))
	case n <= math.MaxUint32:
		return binary.BigEndian.AppendUint32(append(p, tag+2), uint32(n))
	}
	return binary.BigEndian.AppendUint64(append(p, tag+3), n)
}

func (p packer) uint(n uint64) packer {
	if n <= math.MaxInt8 {
		return append(p, byte(n))
	}
	return p.sized(tagUint8, n)
}

func (p packer) bool(b bool) packer {
	if b {
		return append(p, tagTrue)
	}
	return append(p, tagFalse)
}

func (p packer) bin(data string) packer {
	return append(p.sized(tagBin8, uint64(len(data))), data...)
}

func (p packer) str(text string) packer {
	if len(text) < 32 {
		return append(append(p, tagFixStr|byte(len(text))), text...)
	}
	return append(p.sized(tagStr8, uint64(len(text))), text...)
}

func (p packer) array(count int) packer {
	switch {
	case count < 16:
		return append(p, tagFixArray|byte(count))
	case count <= math.MaxUint16:
		return binary.BigEndian.AppendUint16(append(p, tagArray16), uint16(count))
	}
	return binary.BigEndian.AppendUint32(append(p, tagArray32), uint32(count))
}

// An unpacker reads values, and trusts no length. After a failure it returns only zeros.
type unpacker struct {
	rest   []byte
	failed bool
}

func (u *unpacker) require(holds bool) {
	if !holds {
		u.rest, u.failed = nil, true
	}
}

// take returns a view.
func (u *unpacker) take(count uint64) []byte {
	if u.require(count <= uint64(len(u.rest))); u.failed {
		return nil
	}
	taken := u.rest[:count:count]
	u.rest = u.rest[count:]
	return taken
}

func (u *unpacker) bigEndian(bytes uint64) (n uint64) {
	for _, b := range u.take(bytes) {
		n = n<<8 | uint64(b)
	}
	return n
}

type valueKind int

const invalidValue, uintValue, boolValue, bytesValue, arrayValue valueKind = 0, 1, 2, 3, 4

// head returns a number, or the length of what follows.
func (u *unpacker) head() (valueKind, uint64) {
	if u.require(len(u.rest) > 0); u.failed {
		return invalidValue, 0
	}
	tag := u.rest[0]
	switch u.rest = u.rest[1:]; {
	case tag <= math.MaxInt8:
		return uintValue, uint64(tag)
	case tag&0xf0 == tagFixArray:
		return arrayValue, uint64(tag & 0x0f)
	case tag&0xe0 == tagFixStr:
		return bytesValue, uint64(tag & 0x1f)
	case tag == tagFalse || tag == tagTrue:
		return boolValue, uint64(tag - tagFalse)
	case tag >= tagBin8 && tag <= tagBin32:
		return bytesValue, u.bigEndian(1 << (tag - tagBin8))
	case tag >= tagUint8 && tag <= tagUint64:
		return uintValue, u.bigEndian(1 << (tag - tagUint8))
	case tag >= tagInt8 && tag <= tagInt64 && len(u.rest) > 0 && u.rest[0] <= math.MaxInt8:
		return uintValue, u.bigEndian(1 << (tag - tagInt8))
	case tag >= tagStr8 && tag <= tagStr32:
		return bytesValue, u.bigEndian(1 << (tag - tagStr8))
	case tag == tagArray16 || tag == tagArray32:
		return arrayValue, u.bigEndian(2 << (tag - tagArray16))
	}
	u.require(false)
	return invalidValue, 0
}

func (u *unpacker) expect(want valueKind) uint64 {
	kind, n := u.head()
	if u.require(kind == want && (kind != arrayValue || n <= uint64(len(u.rest)))); u.failed {
		return 0
	}
	return n
}

func (u *unpacker) uint() uint64 {
	if rest := u.rest; len(rest) > 0 && rest[0] <= math.MaxInt8 { // as most values are
		u.rest = rest[1:]
		return uint64(rest[0])
	}
	return u.expect(uintValue)
}

func (u *unpacker) bool() bool    { return u.expect(boolValue) == 1 }
func (u *unpacker) bytes() []byte { return u.take(u.expect(bytesValue)) }
func (u *unpacker) array() int    { return int(u.expect(arrayValue)) }

// skip passes whole values.
func (u *unpacker) skip(count int) {
	for left := int64(count); left > 0 && !u.failed; left-- {
		if kind, n := u.head(); kind == bytesValue {
			u.take(n)
		} else if kind == arrayValue {
			left += int64(n)
		}
	}
}
