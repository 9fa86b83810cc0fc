module driver

go 1.19

require distrikv v0.0.0

replace distrikv => ../../../gateway/go
