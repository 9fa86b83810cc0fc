package distrikv

import (
	"encoding/hex"
	"encoding/json"
	"os"
	"testing"
)

func TestSlotsMatchTheVectors(t *testing.T) {
	var file struct {
		Vectors []struct {
			Key  string `json:"key_hex"`
			Slot int
		}
	}
	text, err := os.ReadFile("../../topology/slot_vectors.json")
	if err != nil || json.Unmarshal(text, &file) != nil || len(file.Vectors) == 0 {
		t.Fatal("cannot read the vectors:", err)
	}
	for _, vector := range file.Vectors {
		if key, _ := hex.DecodeString(vector.Key); slotOf(string(key)) != vector.Slot {
			t.Errorf("%q has the slot %d, want %d", key, slotOf(string(key)), vector.Slot)
		}
	}
}

func TestTheHashMatchesLibxxhashAtEveryLength(t *testing.T) {
	// In Python: sum(xxhash.xxh3_64_intdigest(bytes(i * 7 % 251 for i in range(n))) for n in range(1, 1025)) % 2**64
	const want uint64 = 4145069529367215758
	var sum uint64
	var key []byte
	for i := 0; i < maxHashedBytes; i++ {
		key = append(key, byte(i*7%251))
		sum += xxh3(string(key))
	}
	if sum != want {
		t.Fatalf("got the sum %d, want %d", sum, want)
	}
}
