package main

import (
	"encoding/json/v2"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"time"
)

const (
	largeItems = 100      // make a record of about 10 kB
	rareAction = "refund" // of one record in a thousand
	absentText = "chargeback"
)

// order is the value of each record.
type order struct {
	ID     int         `json:"id"`
	User   string      `json:"user"`
	Action string      `json:"action"`
	Price  float64     `json:"price"`
	City   string      `json:"city"`
	Items  []orderItem `json:"items"`
}

type orderItem struct {
	SKU   string `json:"sku"`
	Count int    `json:"count"`
	Note  string `json:"note"`
}

// orderSchemas describe an order, by the names of their files.
var orderSchemas = map[string]string{
	"event.avsc": `{"type":"record","name":"Order","fields":[{"name":"id","type":"long"},{"name":"user","type":"string"},
		{"name":"action","type":"string"},{"name":"price","type":"double"},{"name":"city","type":["null","string"]},
		{"name":"items","type":{"type":"array","items":{"type":"record","name":"Item","fields":[
			{"name":"sku","type":"string"},{"name":"count","type":"int"},{"name":"note","type":"string"}]}}}]}`,
	"event.proto": `syntax = "proto3";
		message Order { int64 id = 1; string user = 2; string action = 3; double price = 4; string city = 5; repeated Item items = 6; }
		message Item { string sku = 1; int32 count = 2; string note = 3; }`,
	"event.json": `{"$schema":"http://json-schema.org/draft-07/schema#","type":"object","required":["id","user"],"properties":{
		"id":{"type":"integer"},"user":{"type":"string"},"action":{"type":"string"},"price":{"type":"number"},"city":{"type":"string"},
		"items":{"type":"array","items":{"type":"object","properties":{
			"sku":{"type":"string"},"count":{"type":"integer"},"note":{"type":"string"}}}}}}`,
}

// A dataSet is records with JSON values, in each form that a way reads.
type dataSet struct {
	name  string
	count int
	items int // in each order

	dir   string
	files map[string][]byte // what dir has: lines with a key and |, and JSON as export, array and kcat
	rare  int               // records with rareAction
}

// wanted is how many records a reader gets.
func (s *dataSet) wanted(filtered bool) int {
	if filtered {
		return s.rare
	}
	return s.count
}

func (s *dataSet) write(parent string) (err error) {
	if s.dir, err = os.MkdirTemp(parent, "data-"); err != nil {
		return err
	}
	s.files = map[string][]byte{"array": []byte("[")}
	for name, text := range orderSchemas {
		s.files[name] = []byte(text)
	}
	random := rand.New(rand.NewPCG(1, 2))
	for i := range s.count {
		if err := s.add(i, s.newOrder(i, random)); err != nil {
			return err
		}
	}
	array := s.files["array"]
	array[len(array)-1] = ']'
	for name, content := range s.files {
		if err := os.WriteFile(filepath.Join(s.dir, name), content, 0o644); err != nil {
			return err
		}
	}
	return nil
}

func (s *dataSet) newOrder(i int, random *rand.Rand) order {
	oneOf := func(words ...string) string { return words[random.IntN(len(words))] }
	o := order{
		ID:     i,
		User:   fmt.Sprintf("user-%07d", random.IntN(1e7)),
		Action: oneOf("view", "search", "add", "remove", "buy"),
		Price:  float64(random.IntN(1e5)) / 100,
		City:   oneOf("Lisbon", "Köln", "Nairobi", "São Paulo", "Toronto", "Melbourne"),
	}
	if i%1000 == 0 {
		o.Action = rareAction
		s.rare++
	}
	for range s.items {
		words := make([]string, 10)
		for w := range words {
			words[w] = oneOf("deliver", "before", "noon", "fragile", "gift", "wrap", "leave", "with", "neighbour", "second", "floor", "R&D", "café")
		}
		o.Items = append(o.Items, orderItem{SKU: fmt.Sprintf("%012x", random.Int64N(1<<48)), Count: random.IntN(20), Note: strings.Join(words, " ")})
	}
	return o
}

func (s *dataSet) add(i int, o order) error {
	value, err := json.Marshal(o)
	if err != nil {
		return err
	}
	quoted, err := json.Marshal(string(value))
	if err != nil {
		return err
	}
	at := time.Now().UTC()
	appendTo := func(name, format string, args ...any) { s.files[name] = fmt.Appendf(s.files[name], format, args...) }
	appendTo("lines", "%s|%s\n", o.User, value)
	appendTo("array", `{"key":%q,"value":%s},`, o.User, value)
	appendTo("export", `{"topic":"orders","partition":0,"offset":%d,"timestamp":%q,"key":%q,"value":%s}`+"\n",
		i, at.Format("2006-01-02T15:04:05.000Z"), o.User, quoted)
	appendTo("kcat", `{"topic":"orders","partition":0,"offset":%d,"tstype":"create","ts":%d,"broker":1,"key":%q,"payload":%s}`+"\n",
		i, at.UnixMilli(), o.User, quoted)
	return nil
}
