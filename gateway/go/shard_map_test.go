package distrikv

import (
	"encoding/hex"
	"encoding/json"
	"os"
	"strconv"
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

func TestOnlyWideBatchesThatNeedEveryShardFailTogether(t *testing.T) {
	var m shardMap
	m.learn([]byte(`{"shards":[{"slots":[[0,4095]]},{"slots":[[4096,8191]]},{"slots":[[8192,12287]]},{"slots":[[12288,16383]]}]}`))
	var all, three []Op
	for i := 0; i < 100; i++ {
		op := OpGet(strconv.Itoa(i))
		if all = append(all, op); m.owner(slotOf(op.key)) != 1 {
			three = append(three, op)
		}
	}
	ofAll, _ := m.laneOf(all...)
	ofThree, _ := m.laneOf(three...)
	guessed, _ := new(shardMap).laneOf(all...)
	if ofAll.isMixed() || !ofThree.isMixed() || !guessed.isMixed() {
		t.Fatal("got the lanes", ofAll, ofThree, guessed)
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
