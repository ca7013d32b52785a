package main

import (
	"bufio"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
)

// consul speaks HTTP/1.1, so each caller needs a connection of its own.
type consul struct {
	out net.Conn
	in  *bufio.Reader
}

func (self consul) do(number int) {
	switch *kind {
	case "create", "put":
		must(fmt.Fprintf(self.out, "PUT /v1/kv%s HTTP/1.1\r\nHost: c\r\nContent-Length: %d\r\n\r\n%s",
			key(number), *size, value(number)))
	case "get":
		must(fmt.Fprintf(self.out, "GET /v1/kv%s?raw&consistent HTTP/1.1\r\nHost: c\r\n\r\n", key(number)))
	default:
		log.Fatal("no such kind: ", *kind)
	}
	answer := must(http.ReadResponse(self.in, nil))
	if answer.StatusCode != http.StatusOK {
		log.Fatal("a call has failed with ", answer.Status)
	}
	must(io.Copy(io.Discard, answer.Body))
}
