package distrikv

import "sort"

// Go 1.19 lacks cmp.Ordered, min, max and the package slices.
type ordered interface {
	~int | ~int64 | ~uint64 | ~string
}

func smaller[T ordered](a, b T) T {
	if b < a {
		return b
	}
	return a
}

func larger[T ordered](a, b T) T {
	if b > a {
		return b
	}
	return a
}

func sortedKeys[K ordered, V any](m map[K]V) []K {
	keys := make([]K, 0, len(m))
	for key := range m {
		keys = append(keys, key)
	}
	sort.Slice(keys, func(i, j int) bool { return keys[i] < keys[j] })
	return keys
}
