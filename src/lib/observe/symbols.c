#include "observe/symbols.h"

#include "io/file.h"

#include <dlfcn.h>
#include <link.h>
#include <stdlib.h>
#include <sys/auxv.h>

#define SECTION_BYTES_MAX ((size_t)64 << 20)

struct symbol {
    uintptr_t begin, end;
    const char *name;
};

static int add_mappings(struct dl_phdr_info *object, size_t size, void *ctx)
{
    struct symbols *self = ctx;
    bool is_program = self->mapping_count == 0;
    const char *path = is_program ? (const char *)getauxval(AT_EXECFN) : object->dlpi_name;
    if (is_program)
        self->load_bias = object->dlpi_addr;
    for (unsigned i = 0; i < object->dlpi_phnum && self->mapping_count < SYMBOLS_MAPPINGS_MAX;
         i++) {
        const Elf64_Phdr *segment = &object->dlpi_phdr[i];
        uintptr_t begin = object->dlpi_addr + segment->p_vaddr;
        if (segment->p_type == PT_LOAD && (segment->p_flags & PF_X))
            self->mappings[self->mapping_count++] =
                (struct code_mapping){begin, begin + segment->p_memsz, segment->p_offset,
                                      arena_copy_str(self->arena, bytes_str(path))};
    }
    return 0;
}

/* A NUL follows the bytes. NULL if the file does not have them all. */
static const void *read_part(struct symbols *self, int file, uint64_t offset, size_t len)
{
    size_t got;
    if (len > SECTION_BYTES_MAX)
        return NULL;
    void *part = arena_alloc(self->arena, len + 1);
    return err_ok(io_read(&io_fs_real, file, part, len, offset, &got)) && got == len ? part : NULL;
}

static int compare_symbols(const void *a, const void *b)
{
    const struct symbol *x = a, *y = b;
    return (x->begin > y->begin) - (x->begin < y->begin);
}

static void read_functions(struct symbols *self, int file, const Elf64_Shdr *table,
                           const Elf64_Shdr *strings)
{
    const Elf64_Sym *entries = read_part(self, file, table->sh_offset, table->sh_size);
    const char *names = read_part(self, file, strings->sh_offset, strings->sh_size);
    if (!entries || !names)
        return;
    size_t count = table->sh_size / sizeof(*entries);
    self->functions = ARENA_ARRAY(self->arena, struct symbol, count);
    for (const Elf64_Sym *entry = entries; entry < entries + count; entry++) {
        uintptr_t begin = self->load_bias + entry->st_value;
        if (ELF64_ST_TYPE(entry->st_info) == STT_FUNC && entry->st_size &&
            entry->st_name < strings->sh_size)
            self->functions[self->function_count++] =
                (struct symbol){begin, begin + entry->st_size, names + entry->st_name};
    }
    qsort(self->functions, self->function_count, sizeof(struct symbol), compare_symbols);
}

void symbols_init(struct symbols *self, struct arena *arena)
{
    int file;
    *self = (struct symbols){.arena = arena};
    (void)dl_iterate_phdr(add_mappings, self);
    if (io_open(&io_fs_real, IO_CWD, "/proc/self/exe", IO_READ | IO_FOLLOW, 0, &file).code)
        return;
    const Elf64_Ehdr *header = read_part(self, file, 0, sizeof(*header));
    const Elf64_Shdr *sections =
        header ? read_part(self, file, header->e_shoff, header->e_shnum * sizeof(*sections)) : NULL;
    for (unsigned i = 0; sections && i < header->e_shnum && !self->functions; i++)
        if (sections[i].sh_type == SHT_SYMTAB && sections[i].sh_link < header->e_shnum)
            read_functions(self, file, &sections[i], &sections[sections[i].sh_link]);
    io_close(&io_fs_real, file);
}

static int compare_address(const void *key, const void *element)
{
    uintptr_t address = *(const uintptr_t *)key;
    const struct symbol *symbol = element;
    return (address >= symbol->end) - (address < symbol->begin);
}

const char *symbols_function(const struct symbols *self, uintptr_t address)
{
    const struct symbol *own = NULL;
    if (self->functions)
        own =
            bsearch(&address, self->functions, self->function_count, sizeof(*own), compare_address);
    if (own)
        return own->name;
    Dl_info info;
    return dladdr((const void *)address, &info) ? info.dli_sname : NULL;
}

const struct code_mapping *symbols_mapping(const struct symbols *self, uintptr_t address)
{
    for (unsigned i = 0; i < self->mapping_count; i++)
        if (address >= self->mappings[i].begin && address < self->mappings[i].end)
            return &self->mappings[i];
    return NULL;
}
