module distrikv

go 1.19
