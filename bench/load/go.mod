module coracle/bench/load

go 1.27
