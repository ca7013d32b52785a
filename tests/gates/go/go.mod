module bad

go 1.27
