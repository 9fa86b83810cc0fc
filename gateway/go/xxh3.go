package distrikv

import (
	"encoding/hex"
	"math/bits"
)

// The constants of the xxHash specification.
const (
	prime32a, prime32b, prime32c = 0x9E3779B1, 0x85EBCA77, 0xC2B2AE3D
	prime64a, prime64b, prime64c = 0x9E3779B185EBCA87, 0xC2B2AE3D27D4EB4F, 0x165667B19E3779F9
	prime64d, prime64e           = 0x85EBCA77C2B2AE63, 0x27D4EB2F165667C5
	primeMixA, primeMixB         = 0x165667919E3779F9, 0x9FB21C651E98DF25
)

var xxh3Secret, _ = hex.DecodeString("" +
	"b8fe6c3923a44bbe7c01812cf721ad1cded46de9839097db7240a4a4b7b3671fcb79e64eccc0e578825ad07dccff7221b8084674f743248ee03590e6813a264c" +
	"3c2852bb91c300cb88d0658b1b532ea371644897a20df94e3819ef46a9deacd8a8fa763fe39c343ff9dcbbc7c70b4f1d8a51e04bcdb45931c89f7ec9d9787364" +
	"eac5ac8334d3ebc3c581a0fffa1363eb170ddd51b7f0da49d316552629d4689e2b16be587d47a1fc8ff8b8d17ad031ce45cb3a8f95160428afd7fbcabb4b407e")

// One block of XXH3, which is more than the longest key.
const maxHashedBytes = 1024

// xxh3 is the 64-bit XXH3 without a seed, for 1 to maxHashedBytes bytes. The standard library has none.
func xxh3(s string) uint64 {
	n, secret := len(s), xxh3Secret
	h := uint64(n) * prime64a
	switch {
	case n <= 3:
		h = uint64(s[n-1]) | uint64(n)<<8 | uint64(s[0])<<16 | uint64(s[n/2])<<24
		h ^= read32(secret) ^ read32(secret[4:])
		return xorShift(xorShift(xorShift(h, 33)*prime64b, 29)*prime64c, 32)
	case n <= 8:
		h = (read32(s)<<32 | read32(s[n-4:])) ^ read64(secret[8:]) ^ read64(secret[16:])
		h = (h ^ bits.RotateLeft64(h, 49) ^ bits.RotateLeft64(h, 24)) * primeMixB
		return xorShift((h^(h>>35+uint64(n)))*primeMixB, 28)
	case n <= 16:
		low := read64(s) ^ read64(secret[24:]) ^ read64(secret[32:])
		high := read64(s[n-8:]) ^ read64(secret[40:]) ^ read64(secret[48:])
		h = uint64(n) + bits.ReverseBytes64(low) + high + foldedProduct(low, high)
	case n <= 128:
		for i := 0; 2*i < n; i += 16 {
			h += mix16(s[i:], 2*i) + mix16(s[n-i-16:], 2*i+16)
		}
	case n <= 240:
		for i := 0; i < 128; i += 16 {
			h += mix16(s[i:], i)
		}
		h = avalanche(h) + mix16(s[n-16:], 119)
		for i := 128; i+16 <= n; i += 16 {
			h += mix16(s[i:], i-125)
		}
	default:
		h += mixStripes(s)
	}
	return avalanche(h)
}

func mixStripes(s string) (h uint64) {
	sums := [8]uint64{prime32c, prime64a, prime64b, prime64c, prime64d, prime32b, prime64e, prime32a}
	add := func(stripe string, secretAt int) {
		for i := range sums {
			word := read64(stripe[8*i:])
			keyed := word ^ read64(xxh3Secret[secretAt+8*i:])
			sums[i^1] += word
			sums[i] += uint64(uint32(keyed)) * (keyed >> 32)
		}
	}
	for i := 0; i+64 < len(s); i += 64 {
		add(s[i:], i/8)
	}
	add(s[len(s)-64:], 121)
	for i := 0; i < len(sums); i += 2 {
		h += mixWords(sums[i], sums[i+1], 11+8*i)
	}
	return h
}

func mix16(s string, secretAt int) uint64 { return mixWords(read64(s), read64(s[8:]), secretAt) }

func mixWords(a, b uint64, secretAt int) uint64 {
	return foldedProduct(a^read64(xxh3Secret[secretAt:]), b^read64(xxh3Secret[secretAt+8:]))
}

func foldedProduct(a, b uint64) uint64 {
	high, low := bits.Mul64(a, b)
	return high ^ low
}

func avalanche(h uint64) uint64 { return xorShift(xorShift(h, 37)*primeMixA, 32) }

func xorShift(h uint64, by int) uint64 { return h ^ h>>by }

func read32[T string | []byte](s T) uint64 {
	return uint64(s[0]) | uint64(s[1])<<8 | uint64(s[2])<<16 | uint64(s[3])<<24
}

func read64[T string | []byte](s T) uint64 { return read32(s) | read32(s[4:])<<32 }
