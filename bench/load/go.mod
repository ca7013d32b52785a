module coracle/bench/load

go 1.26.8
