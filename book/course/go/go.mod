module mine

go 1.27
