module murmuration/store

go 1.27
