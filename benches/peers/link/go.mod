module flotilla/benches/link

go 1.26.0
